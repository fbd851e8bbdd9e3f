"""The tasks that keep running while Celery restarts its consumer, as it does after any connection error."""

import fairlead_client
from celery.exceptions import TimeLimitExceeded
from world import PATIENCE, World, until


class ConsumerRestart(World):
    queues = {"celery": {}, "limited": {"timeout": "4s", "retry": {"max_attempts": 1}}}

    def await_active(self, count):
        until("the pool has confirmed them", lambda: len(*self.app.control.inspect(limit=1, timeout=PATIENCE).active().values()) == count)

    def restart(self, worker):
        before = worker.said().count("Connected to")
        self.app.control.broadcast("lose_connection")
        until("it connects again", lambda: worker.said().count("Connected to") > before)
        until("it answers again", lambda: self.app.control.ping(limit=1))

    def test_running_tasks_keep_their_slots(self):
        def slots():
            return [worker["slots"] for worker in self.admin("GET", "/v1/workers")["workers"]]

        worker = self.worker("-P threads -c 3")
        for count in (1, 2):
            self.send("early", "old", gate="restarted")
            self.await_active(count)
            self.restart(worker)
        for _ in range(3):
            self.send("early", "new", gate="restarted")
        self.await_active(3)
        self.assertEqual(self.status()["in_flight"], 3)
        self.open("restarted")
        self.drained()
        until("all slots are declared again", lambda: slots() == [3])

    def test_a_cancel_stops_a_running_task(self):
        worker = self.worker("-c 1")
        result = self.send("early", "cancelled", gate="never")
        self.await_active(1)
        self.restart(worker)
        fairlead_client.cancel("celery", id=result.id, socket=self.socket)
        until("it is revoked", lambda: result.state == "REVOKED")
        self.assertEqual(self.send("early", "next").get(PATIENCE), "next")

    def test_a_timeout_stops_a_running_task_even_if_it_passes_during_the_restart(self):
        worker = self.worker("-c 1 -Q limited,celery", extension="slow_restart")
        result = self.send("late", "hangs", {"queue": "limited"}, gate="never")
        self.starts(1)
        self.app.control.broadcast("lose_connection")
        worker.says("was revoked: timeout")
        self.open("reconnect")
        self.assertIsInstance(result.get(PATIENCE, propagate=False), TimeLimitExceeded)
        self.assertEqual(self.send("early", "next").get(PATIENCE), "next")

    def test_a_warm_shutdown_waits_for_a_running_task(self):
        worker = self.worker("-c 1")
        result = self.send("early", "finishes", gate="stopping")
        self.await_active(1)
        self.restart(worker)
        worker.process.terminate()
        worker.says("Warm shutdown")
        self.open("stopping")
        self.assertEqual((worker.wait(), self.ended(result).state, self.ended(result).attempt), (0, "done", 1))
