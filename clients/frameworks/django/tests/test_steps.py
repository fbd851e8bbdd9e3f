"""Steps in a task."""

import sys

from harness import PATIENCE, QUEUE, Case
from shop import tasks

from fairlead_client import job, publish, signal, wait

# Five steps are under way in greenlets when the handler pauses. Each value tells in which run it was stored.
GREEN_WORKER = """
from gevent import monkey; monkey.patch_all()
import gevent
from fairlead_client import work

@work("default", concurrency=3)
def handle(message):
    branches = [gevent.spawn(message.step, str(n), lambda n=n: gevent.sleep(0.2) or [n, message.snoozes]) for n in range(5)]
    gevent.sleep(0)
    message.sleep("rest", 0.1)
    message.output = [branch.get() for branch in branches]
"""


class TestSteps(Case):
    def test_a_pause_is_neither_a_failure_nor_a_success(self):
        self.agent(default=f"{QUEUE}, steps: true")
        self.worker()
        for swallow in (False, True):
            result = self.finished(tasks.stepwise.enqueue(swallow))
            self.assertEqual((result.status, result.return_value, result.errors), ("SUCCESSFUL", 3, []))
            self.assertEqual([sent for sent in self.signals(result) if sent[0] == "finished"], [("finished", "SUCCESSFUL")])
            self.assertEqual(job("default", id=result.id).attempt, 1)
        self.assertEqual(self.notes(), ["first", "second"] * 2)

    def test_a_task_pays_for_a_step_and_waits_for_a_signal(self):
        self.agent(default=f"{QUEUE}, steps: true")
        self.worker()
        result = tasks.reviewed.enqueue()
        self.until(lambda: job("default", id=result.id).paused == "signal", "the task waits")
        found = job("default", id=result.id)
        signal("default", "approval", False, seq=found.seq)
        self.assertEqual((found.steps_cost, self.finished(result).return_value), (7, False))

    def test_steps_in_the_greenlets_of_a_plain_worker(self):
        """This needs no Django, but only the frameworks' Python has gevent."""
        self.agent(default=f"{QUEUE}, steps: true")
        self.spawn([sys.executable, "-c", GREEN_WORKER], "worker.log")
        for seq in [publish("default").seq for _ in range(3)]:
            done = wait("default", seq, timeout=PATIENCE)
            self.assertEqual((done.state, done.attempt, done.output), ("done", 1, [[n, 0] for n in range(5)]), self.text("worker.log"))
