"""What the adapters for Celery and Django share. It is not a public API."""
