SECRET_KEY = "only an example"
INSTALLED_APPS = ["reports", "fairlead_client.django"]
TASKS = {"default": {"BACKEND": "fairlead_client.django.Backend", "OPTIONS": {"tenant": "reports.tasks.tenant_of"}}}
