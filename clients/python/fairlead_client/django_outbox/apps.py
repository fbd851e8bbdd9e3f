# mypy: disable-error-code="import", allow-subclassing-any
"""The Django app. A backend for Django's Tasks needs only its migration, and checks its own option."""

import sys
from importlib.util import find_spec

from django.apps import AppConfig


class OutboxConfig(AppConfig):
    name = "fairlead_client.django_outbox"
    label = "fairlead_outbox"

    def ready(self) -> None:
        if "celery" in sys.modules or find_spec("celery"):  # find_spec raises for the module of Celery 5.2, which has no spec
            from . import celery_app

            celery_app.install()
