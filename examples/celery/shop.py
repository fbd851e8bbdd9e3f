"""An ordinary Celery app. The call of register and fairlead_tenant are all that Fairlead adds."""

# mypy: disable-error-code="import", allow-untyped-decorators

import os
import time

from celery import Celery

import fairlead_client.celery

fairlead_client.celery.register()
app = Celery("shop", broker=os.environ["BROKER"])
app.conf.fairlead_tenant = lambda name, args, kwargs: kwargs["account"]


@app.task
def report(account: str, sent_at: float, seconds: float) -> None:
    with open(os.environ["STARTS"], "a") as starts:
        starts.write(f"{account} {sent_at} {time.time()}\n")
    if seconds:
        time.sleep(seconds)
