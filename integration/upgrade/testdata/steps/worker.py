"""The Python counterpart of main.go: worker.py NAME."""

import sys

from fairlead_client import Reject, work


def run(step):
    print(step, flush=True)
    return sys.argv[1]


@work("q")
def handle(message):
    draft = message.step("draft", lambda: run("draft"))
    message.sleep("rest", "1s")
    edit = message.step("edit", lambda: run("edit"))
    if sys.argv[1] == "first":
        raise Reject("left for the next worker")
    message.output = f"{draft} {edit}"
