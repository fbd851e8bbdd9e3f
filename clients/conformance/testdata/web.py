"""A web app that publishes a job for the tenant in its path, and answers with the job's output."""

import json

from fairlead_client import jobs, publish, wait

list(jobs("web"))  # with --preload, this opens a connection before the fork and before gevent patches anything


def app(environ, start_response):
    tenant = environ["PATH_INFO"][1:]
    job = wait("web", publish("web", key=tenant).seq)
    start_response("200 OK", [])
    return [json.dumps([job.key, job.output]).encode()]
