"""An app with a schedule of django-crontask."""
