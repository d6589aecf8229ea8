from django.test import TestCase

from alkstore.django.testing import run_tasks

from .models import Order


class OrderTests(TestCase):
    def test_an_order_is_confirmed(self):
        response = self.client.post("/order", {"email": "ada@example.org"})
        assert response.status_code == 201
        assert run_tasks() == 1
        assert Order.objects.get(pk=response.json()["order"]).confirmed
