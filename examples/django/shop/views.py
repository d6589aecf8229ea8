from django.db import transaction
from django.http import JsonResponse

from .models import Order
from .tasks import confirm


@transaction.atomic  # the order and its task commit together
def order(request):
    order = Order.objects.create(email=request.POST["email"])
    confirm.enqueue(order.pk)
    return JsonResponse({"order": order.pk}, status=201)
