try:
    from django.tasks import task
except ImportError:  # before Django 6: pip install django-tasks
    from django_tasks import task

from .models import Order


@task(queue_name="emails")
def confirm(order_id):
    order = Order.objects.get(pk=order_id)
    print("Sending confirmation to", order.email)  # send the email here
    order.confirmed = True
    order.save()
