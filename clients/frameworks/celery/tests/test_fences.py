"""The fence of a single active consumer."""

import fairlead_client
import shop
from world import World


class Fences(World):
    queues = {"celery": {}, "ledger": {"single_active_consumer": True}}

    def fences(self, label, queue):
        """Run a task that retries once, and return the one fence that both runs and their eager tasks have read."""
        self.send("fenced", label, {"queue": queue})
        self.starts(2, label)
        self.drained(queue)
        [fence] = {fence for note in self.notes("start", label) for fence in note["fences"]}
        return fence

    def test_the_fence_rises_with_each_worker(self):
        fences = []
        for pool in ("prefork", "threads", "gevent", "solo"):
            worker = self.worker(f"-P {pool} -c 1 -Q ledger,celery")
            fences.append(self.fences(pool, "ledger"))
            self.assertEqual(self.fences(f"{pool} without a lease", "celery"), 0)
            self.assertEqual(worker.stop(), 0)
        self.assertEqual(fences, sorted(set(fences) - {0}))

    def test_there_is_none_outside_a_worker(self):
        self.assertEqual((fairlead_client.celery.current_fence(), shop.fenced.apply(["eager", True]).get()), (0, 0))
