"""The table ``outbox`` in a Django app's PostgreSQL database, for Django's Tasks and for Celery::

    INSTALLED_APPS += ["fairlead_client.django_outbox"]

The app brings the table's migration. It is apart from ``fairlead_client.django``, so that other projects get no migration, and so that
Celery can use it with a Django before 6.0.
"""
