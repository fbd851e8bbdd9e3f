"""Reads jobs as JSON. It publishes each to the queue "direct", makes its row for the queue "rows", and prints what became of both."""

import base64
import json
import sys

from fairlead_client import FairleadError, outbox_row, publish


def attempt(call, queue, job):
    try:
        return call(job.get("queue", queue), base64.b64decode(job["data"]), **job["options"]), ""
    except FairleadError as error:
        return None, error.code
    except (TypeError, ValueError):
        return None, "client"


outcomes = []
for job in json.load(sys.stdin):
    row, row_error = attempt(outbox_row, "rows", job)
    outcomes.append({"row": row, "rowError": row_error, "directError": attempt(publish, "direct", job)[1]})
json.dump(outcomes, sys.stdout)
