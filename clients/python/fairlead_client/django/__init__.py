"""A backend for Django's Tasks, and the command ``fairlead_worker``::

    INSTALLED_APPS += ["fairlead_client.django"]
    TASKS = {"default": {"BACKEND": "fairlead_client.django.Backend", "OPTIONS": {"tenant": "shop.tenant_of"}}}
"""

from importlib.util import find_spec

if find_spec("django") is None or find_spec("django.tasks") is None:
    raise ImportError("fairlead_client.django needs Django 6.0 or later, which has django.tasks: install fairlead-client[django]")

from .backend import Backend, acting_for
from .runner import current_message

__all__ = ["Backend", "acting_for", "current_message"]
