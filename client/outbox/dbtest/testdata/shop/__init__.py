"""The Django project of these tests, which has both Django's Tasks and Celery."""

from celery import Celery

import fairlead_client.celery  # noqa: F401

app = Celery("shop", include=["shop.celery_tasks"])
app.config_from_object("django.conf:settings", namespace="CELERY")


def tenant_of(name, args, kwargs):
    return kwargs.get("account")


def plan_of(name, args, kwargs):
    return kwargs.get("plan")


def lock_of(name, args, kwargs):
    return kwargs.get("lock"), 2
