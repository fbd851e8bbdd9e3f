# mypy: disable-error-code="import", allow-subclassing-any
"""The Django app. A backend for Django's Tasks needs only its migration, and checks its own option."""

from importlib.util import find_spec

from django.apps import AppConfig


class OutboxConfig(AppConfig):
    name = "fairlead_client.django_outbox"
    label = "fairlead_outbox"

    def ready(self) -> None:
        if find_spec("celery"):
            from . import celery_app

            celery_app.install()
