"""A transport that writes Sentry's events into the file $EVENTS and sends nothing, and a meeting point for three jobs."""

import asyncio
import os
import threading

import sentry_sdk

meet = threading.Barrier(3).wait


async def meet_async():
    await asyncio.to_thread(meet)


class Recorder(sentry_sdk.Transport):
    def capture_envelope(self, envelope):
        if event := envelope.get_event():
            errors = [error["value"] for error in event["exception"]["values"]]
            crumbs = [crumb["message"] for crumb in event["breadcrumbs"]["values"] if crumb["category"] == "invoice"]
            with open(os.environ["EVENTS"], "a") as events:
                events.write(f"{event.get('tags', {}).get('service')}, {event.get('user', {}).get('id')}: {', '.join(errors + crumbs)}\n")
