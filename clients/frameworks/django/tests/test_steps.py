"""Steps in a task."""

from harness import QUEUE, Case
from shop import tasks

from fairlead_client import job


class TestSteps(Case):
    def test_a_pause_is_neither_a_failure_nor_a_success(self):
        self.agent(default=f"{QUEUE}, steps: true")
        self.worker()
        for swallow in (False, True):
            result = self.finished(tasks.stepwise.enqueue(swallow))
            self.assertEqual((result.status, result.return_value, result.errors), ("SUCCESSFUL", 3, []))
            self.assertEqual([signal for signal in self.signals(result) if signal[0] == "finished"], [("finished", "SUCCESSFUL")])
            self.assertEqual(job("default", id=result.id).attempt, 1)
        self.assertEqual(self.notes(), ["first", "second"] * 2)
