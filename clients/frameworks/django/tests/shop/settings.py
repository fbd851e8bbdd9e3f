import json
import logging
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

if globals().get("SENTRY"):
    import sentry_sdk
    from sentry_sdk.integrations.logging import LoggingIntegration

    class Notes(sentry_sdk.Transport):
        """Writes the exception of each event into a file, and sends nothing."""

        def capture_envelope(self, envelope):
            if event := envelope.get_event():
                with open(os.path.join(os.environ["SHOP_FOLDER"], "sentry"), "a") as file:
                    file.write(json.dumps([value["value"] for value in event.get("exception", {}).get("values", [])]) + "\n")

    sentry_sdk.init(dsn="", transport=Notes(), integrations=[LoggingIntegration(event_level=logging.ERROR)])
