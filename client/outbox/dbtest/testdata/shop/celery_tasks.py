"""The tasks report what they do as jobs of the queue mail."""

from celery import group
from django.db import transaction

from fairlead_client import publish
from shop import app


@app.task(bind=True)
def note(self, *values, **_):
    publish("mail", list(values), key=self.request.get("tenant"), kind="note")
    return "noted"


@app.task(queue="unserved")
def waiting(*_, **__):
    pass


@app.task(bind=True)
def retried(self, **_):
    if self.request.retries:
        return publish("mail", ["retried"], key=self.request.get("tenant"), kind="note").seq
    with transaction.atomic():
        note.delay("rolled back")
        raise self.retry(countdown=0)


@app.task(bind=True)
def replaced(self, **_):
    with transaction.atomic():
        raise self.replace(note.si("first") | note.si("second"))


@app.task
def parent(**_):
    with transaction.atomic():
        group(waiting.s().set(queue=queue) for queue in ("mail", "unserved")).delay()
