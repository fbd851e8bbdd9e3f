"""Schedules, publishes and fails a typed job. See definitions_test.go."""

import sys

from fairlead_client import Retry, define_job, work


def fail(text, _):
    raise OSError(f"cannot export {text}")


export = define_job(sys.argv[1], "export", input=str, retry=Retry(max_attempts=3, backoff="1ms"))
export.schedule("leap", "ü", key="acme", cron="0 0 29 2 *")
export.publish_batch(("ü", {"key": "a&b", "id": id}) for id in "ab")
work(export.queue, [export.handle(fail)])
