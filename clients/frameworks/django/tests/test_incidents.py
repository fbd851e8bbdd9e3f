"""The incidents of docs/incidents.md, with Django's workers. test_worker.py has the deploy of a new task."""

import json

from harness import Case
from shop import tasks

from fairlead_client import job
from fairlead_client.connection import shared


class Incidents(Case):
    def get(self, path):
        return json.loads(shared(f"{self.folder}/admin.sock").call("GET", f"/v1/{path}"))

    def failing(self):
        return [capsule["name"] for capsule in self.get("status")["capsules"] if capsule.get("failing")]

    def test_a_sick_worker_is_slowed_and_named(self):
        self.agent()
        self.worker("--concurrency", "1", "--queue", "default")
        for result in [tasks.unwanted.enqueue() for _ in range(21)]:
            self.finished(result)
        self.assertEqual(self.failing(), [])
        results = [tasks.fragile.enqueue() for _ in range(100)]
        self.worker("--concurrency", "1", "--queue", "default,shop.mail", SICK=True)  # a capsule of its own, as another pod has
        self.until(lambda: self.get("queues/default")["dead"] > 21 + 20, "the sick worker fails")
        self.assertEqual(self.failing(), ["queues:default,shop-mail"])
        self.open()
        self.assertLess([self.finished(result).status for result in results].count("FAILED"), 70)

    def test_an_operator_pauses_wakes_and_finds_tasks(self):
        self.agent()
        self.fairlead("pause", "default", "--kind", "shop.tasks.names_delivery")
        paused, patient, stuck = tasks.names_delivery.enqueue(), tasks.patient.enqueue(), tasks.gated.enqueue(1)
        worker = self.worker("--concurrency", "2")
        self.until(lambda: self.notes() and job("default", id=patient.id).state == "retrying", "one is stuck, and one backs off")
        self.assertEqual([one["pid"] for one in self.get("workers")["workers"] if stuck.id in json.dumps(one)], [worker.pid])
        self.fairlead("wake", "default", "--all")
        self.assertEqual((self.finished(patient).status, job("default", id=paused.id).attempt), ("SUCCESSFUL", 0))
        self.fairlead("resume", "default", "--kind", "shop.tasks.names_delivery")
        self.assertIs(self.finished(paused).return_value, True)
