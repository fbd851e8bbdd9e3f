"""What fairlead rerun does to a task's results, its chain and its chord."""

import json
from functools import partial

from celery import chord, group, uuid
from fairlead_client import FairleadError
from world import World, long, until

KEPT = {"history": {"max_age": "1h", "max_payload": "64KiB"}}


class Reruns(World):
    queues = {"celery": KEPT, "other": KEPT}
    settings = {"accept_content": ["json", "pickle"]}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.running = cls.launch("worker", "-l", "info", "-c", "2", "-Q", "celery,other", "--without-mingle").says(" ready.")

    def setUp(self):
        super().setUp()
        self.file = self.folder / uuid()
        self.file.write_text("1")

    def task(self, name, *args, **options):
        return self.app.signature(name, args, task_id=uuid(), **options)

    def reader(self, name="read", **options):
        return self.task(name, self.file.name, immutable=True, **options)

    def value(self, task):
        return until("a result is stored", lambda: self.app.backend.get_task_meta(task.id, cache=False)["result"])

    def rerun(self, task, content):
        """Return the copy of a task that has ended, once the copy has ended too."""
        until("the task is done", lambda: self.jobs(task) and all(job.ended for job in self.jobs(task)))
        self.file.write_text(content)
        seq = self.admin("POST", "/v1/queues/celery/rerun", {"id": task.id})["seq"]
        return until("the copy ends", lambda: [job for job in self.jobs(task) if job.seq == seq and job.ended])[0]

    def test_a_copy_replaces_the_results_of_its_task_its_chain_and_its_callbacks(self):
        first, callback, second, part, last = self.reader(), self.task("add", 5), self.task("add", 10), self.task("add", 100), self.task("total")
        first.link(callback)
        (first | second | chord([part, self.task("add", 200)], last)).delay()
        self.assertEqual([self.value(task) for task in (first, callback, second, part, last)], [1, 6, 11, 111, 322])
        self.rerun(first, "2")
        self.assertEqual([self.value(task) for task in (first, callback, second, part, last)], [2, 7, 12, 112, 324])

    def test_a_later_chord_counts_a_part_that_ends_before_its_last_part_is_sent(self):
        first, last = self.reader(), self.task("total")
        (first | chord([self.task("add", 10, headers={"pause_after_sending": 1}), self.task("add", 20)], last)).delay()
        self.assertEqual(self.value(last), 32)
        self.rerun(first, "2")
        self.assertEqual(self.value(last), 34)

    def test_a_copy_that_crashes_is_a_dead_letter(self):
        task = self.reader()
        task.delay()
        self.assertEqual(self.rerun(task, "crash").state, "dead")
        self.assertEqual(type(self.value(task)).__name__, "WorkerLostError")

    def test_a_redelivered_copy_keeps_its_own_result(self):
        task = self.reader("late_read")
        task.delay()
        self.assertEqual(self.rerun(task, "requeue").state, "done")
        self.assertEqual((self.value(task), len(self.starts(3, self.file.name))), ("stored by the first attempt", 3))

    def test_a_part_of_a_chord_is_refused_until_its_callback_is_sent(self):
        gate = uuid()
        part, head, last = self.reader(), self.reader(), self.task("add", 10)
        slow = self.app.signature("early", [5], {"gate": gate})
        chord([part, head | self.task("add", 1), slow], self.task("total", queue="other") | last).delay()
        for task in (part, head):
            self.assertRaisesRegex(FairleadError, "not_rerunnable.*chord", self.rerun, task, "1")
        self.open(gate)
        self.assertEqual(self.value(last), 18)
        self.rerun(part, "2")
        self.assertEqual((self.value(part), self.value(last), len(self.jobs(last))), (2, 18, 1))

    def test_the_worker_refuses_an_open_chord_that_the_agent_cannot_read(self):
        gate = uuid()
        part, last = self.reader(serializer="pickle"), self.task("total")
        chord([part, self.app.signature("early", [5], {"gate": gate})], last).delay()
        self.assertRegex(self.last_error(self.rerun(part, "2")), "chord")
        self.open(gate)
        self.assertEqual((self.value(part), self.value(last)), (1, 6))

    def test_a_member_of_a_group_runs_again(self):
        for serializer in ("json", "pickle"):
            member = self.reader(serializer=serializer)
            self.file.write_text("1")
            group(member, self.reader()).delay()
            self.rerun(member, "2")
            self.assertEqual(self.value(member), 2)

    @long
    def test_a_copy_waits_while_its_results_cannot_be_deleted(self):
        task = self.reader()
        task.delay()
        self.ended(task)
        self.file.write_text("2")
        allow = partial(self.app.backend.client.execute_command, "ACL", "SETUSER", "default")
        allow("-del")
        self.addCleanup(allow, "+del")
        self.admin("POST", "/v1/queues/celery/rerun", {"id": task.id})
        until("the copy is put off", lambda: "could not be deleted" in json.dumps(self.admin("GET", f"/v1/queues/celery/jobs?id={task.id}")))
        self.assertEqual((self.value(task), len(self.notes("start", self.file.name))), (1, 1))
        allow("+del")
        until("the copy has stored its result", lambda: self.app.backend.get_task_meta(task.id, cache=False)["result"] == 2)
