"""Runs a FakeAgent for clients/conformance until it is killed. The argument is the limit of attempts."""

import signal
import sys

from fairlead_client.testing import FakeAgent

with FakeAgent(levels=["high", "low"], max_attempts=int(sys.argv[1])) as agent:
    print(agent.address.removeprefix("unix://"), flush=True)
    signal.pause()
