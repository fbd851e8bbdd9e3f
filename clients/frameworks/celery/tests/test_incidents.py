"""The incidents of docs/incidents.md, with Celery's workers. test_errors.py has the deploy of a new task."""

import json

from world import PATIENCE, World, long, until


@long
class Incidents(World):
    queues = {"celery": {}, "spare": {}}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.running = cls.launch("worker", "-l", "info", "-c", "1", "--without-mingle", note_deliveries=True).says(" ready.")

    def failures(self, kind):
        return sum(row["failed"] for row in self.status().get("kinds", []) if row["kind"] == kind)

    def failing(self):
        return [capsule for capsule in self.admin("GET", "/v1/status")["capsules"] if capsule.get("failing")]

    def test_a_sick_worker_is_slowed_and_named(self):
        self.worker("-P solo -Q celery,spare", sick=True)  # other queues give it a capsule of its own, as another pod has
        dead = self.status()["dead"]
        for n in range(100):
            self.send("fragile", n, gate="busy")
        self.addCleanup(self.open, "busy")
        until("the sick worker fails", lambda: self.status()["dead"] > dead + 20)
        self.assertEqual([capsule["name"] for capsule in self.failing()], ["queues:celery,spare"])
        self.open("busy")
        self.drained()
        self.assertLess(self.status()["dead"] - dead, 70)

    def test_retries_count_as_failures_and_wake(self):
        before = self.failures("fragile")
        results = [self.send("stubborn", "a", needs="fix"), self.send("fragile", "b", needs="fix", countdown=3600)]
        reminder = self.send("early", "reminder", {"countdown": 3600})
        self.addCleanup(self.admin, "DELETE", f"/v1/queues/celery/delayed/{self.jobs(reminder)[0].delayed}")
        for result in results:
            self.assertIn("no database", self.ended(result).attempts[0].error)
        self.assertEqual((self.failures("stubborn"), self.failures("fragile") - before), (1, 1))
        retries = self.admin("GET", "/v1/queues/celery/jobs?state=delayed&retries=true")["jobs"]
        self.assertEqual({job["id"] for job in retries if "no database" in job["retry_error"]}, {result.id for result in results})
        self.open("fix")
        self.assertEqual(self.admin("POST", "/v1/queues/celery/wake", {"all": True})["woken"], 2)
        self.assertEqual([result.get(PATIENCE) for result in results], ["a", "b"])
        self.assertEqual(self.jobs(reminder)[0].state, "delayed")

    def test_what_a_task_does_on_purpose_is_no_error(self):
        before = self.failures("early"), self.failures("fragile")
        expected = self.send("fragile", "expected")
        self.assertEqual((self.ended(expected).state, expected.state), ("done", "FAILURE"))
        self.send("early", "polls", retries=1).get(PATIENCE)
        self.assertEqual((self.failures("early"), self.failures("fragile")), before)
        for result in [self.send("late", n, then="reject") for n in range(21)]:
            self.assertEqual(self.ended(result).state, "dead")
        self.assertEqual([capsule for capsule in self.failing() if "spare" not in capsule["name"]], [])

    def test_a_paused_kind_waits_and_a_stuck_task_is_found(self):
        self.admin("POST", "/v1/queues/celery/kinds/add/pause")
        paused, stuck = self.app.send_task("add", [1, 2]), self.send("early", "stuck", gate="unstuck")
        self.starts(1, "stuck")
        holders = [worker["pid"] for worker in self.admin("GET", "/v1/workers")["workers"] if stuck.id in json.dumps(worker)]
        self.open("unstuck")
        self.assertEqual((holders, paused.state), ([self.running.process.pid], "PENDING"))
        self.admin("POST", "/v1/queues/celery/kinds/add/resume")
        self.assertEqual(paused.get(PATIENCE), 3)

    def test_a_task_names_its_delivery_in_every_publish(self):
        task = self.app.signature
        (task("early", ["chain"], {"retries": 1}) | task("publisher", immutable=True)).delay().get(PATIENCE)
        self.send("early", "crash", {"link_error": task("total", [[]], immutable=True)}, then="crash")
        until("the worker itself sends the errback", lambda: self.notes("received", "total"))
        self.drained()
        received = [note["delivery"] for note in self.notes("received")]
        published = [(note["label"], note["delivery"]) for note in self.notes("publish")]
        self.assertEqual(published, list(zip(["early", "publisher", "plain", "total"], received, strict=False)))
