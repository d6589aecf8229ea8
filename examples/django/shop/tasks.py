from django.tasks import task

from alkstore.django.tasks import Cron, task_options

from .models import Order


@task(queue_name="emails")
def confirm(order_id):
    order = Order.objects.get(pk=order_id)
    print("Sending confirmation to", order.email)  # send the email here
    order.confirmed = True
    order.save()


@task_options(
    max_attempts=10, timeout_s=60, schedule=Cron("30 7 * * mon-fri", "Europe/Berlin"), overlap=False
)
@task
def report():
    print("Unconfirmed orders:", Order.objects.filter(confirmed=False).count())
