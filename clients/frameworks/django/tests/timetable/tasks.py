from apscheduler.triggers.interval import IntervalTrigger
from crontask import cron
from django.tasks import task
from shop.tasks import note


@cron(IntervalTrigger(seconds=0.2))
@task
def tick():
    note("ran", "tick")
