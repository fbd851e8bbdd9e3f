import json
import os

SECRET_KEY = "test"
INSTALLED_APPS = ["fairlead_client.django", "fairlead_client.django_outbox"]
DATABASES = {
    "default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres"},
    "same": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres"},  # with transactions of its own
    "other": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"},
}
TASKS = {
    "default": {
        "BACKEND": "fairlead_client.django.Backend",
        "QUEUES": ["default", "mail", "unserved"],
        "OPTIONS": {"outbox": True, "on_commit": True, "tenant": "shop.tenant_of", "plan": "shop.plan_of", "lock": "shop.lock_of"},
    }
}
CELERY_BROKER_URL = "fairlead://"
CELERY_BROKER_TRANSPORT_OPTIONS = {"outbox": True}
CELERY_FAIRLEAD_TENANT = "shop.tenant_of"
CELERY_TASK_DEFAULT_QUEUE = "default"

globals().update(json.loads(os.environ.get("SHOP_SETTINGS", "{}")))
