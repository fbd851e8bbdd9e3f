"""Sets up Celery's extensions. The setting ``extension`` names one of these functions. None of them sends anything over a network."""

import os


def sentry(app):
    import sentry_sdk

    sentry_sdk.init(dsn="", traces_sample_rate=1.0)


def opentelemetry(app):
    import shop
    from opentelemetry.instrumentation.celery import CeleryInstrumentor
    from opentelemetry.sdk.trace import SpanProcessor, TracerProvider

    class Notes(SpanProcessor):
        def on_end(self, span):
            shop.note(span.name, "span", trace=span.context.trace_id)

    provider = TracerProvider()
    provider.add_span_processor(Notes())
    CeleryInstrumentor().instrument(tracer_provider=provider)


def batches(app):
    import shop
    from celery_batches import Batches

    def run(requests):
        for request in requests:
            shop.note(request.args[0], "start")
        for request in requests:
            shop.wait_for(request.kwargs.get("gate"))
            if request.kwargs.get("crash"):
                os._exit(1)

    for name, late in (("batch", False), ("late_batch", True)):
        app.task(name=name, base=Batches, flush_every=10, flush_interval=0.1, acks_late=late, shared=False)(run)


def singleton(app):
    import shop
    from celery_singleton import Singleton

    app.task(name="single", base=Singleton, bind=True, shared=False)(shop.run)


def patient_mingle(app):
    """Wait for one neighbour's answer, which on a busy machine takes longer than the second that Celery allows."""
    inspect = app.control.inspect
    app.control.inspect = lambda **options: inspect(**{**options, "timeout": 90, "limit": 1})


def slow_restart(app):
    """Hold a restart of the consumer between its two connections, until the gate "reconnect" opens."""
    import shop
    from celery import bootsteps

    class Gate(bootsteps.StartStopStep):
        def stop(self, consumer):
            shop.wait_for("reconnect")

    app.steps["consumer"].add(Gate)
