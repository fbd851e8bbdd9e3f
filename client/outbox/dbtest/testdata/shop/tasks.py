from django.db import transaction
from django.tasks import task


@task(queue_name="unserved")
def echo(value=None, **_):
    return value


@task
def parent(account, plan):
    with transaction.atomic():
        for queue in ("mail", "unserved"):
            echo.using(queue_name=queue).enqueue()
