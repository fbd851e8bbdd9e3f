import json
import os

SECRET_KEY = "test"
INSTALLED_APPS = ["fairlead_client.django"]
TASKS = {
    "default": {
        "BACKEND": "fairlead_client.django.Backend",
        "QUEUES": ["default", "shop.mail"],
        "OPTIONS": {"tenant": "shop.tenant_of"},
    }
}
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}

globals().update(json.loads(os.environ.get("SHOP_SETTINGS", "{}")))
