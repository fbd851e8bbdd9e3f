"""Jobs from the publisher's side, and what handlers report."""

import asyncio
import os
import pickle
import runpy
import tempfile
import threading
import unittest
from contextlib import asynccontextmanager
from dataclasses import make_dataclass
from datetime import date, timedelta
from decimal import Decimal
from ipaddress import IPv4Address
from pathlib import Path
from unittest import mock
from uuid import UUID

import fairlead_client as fl
from fairlead_client.crew import call, settlement
from fairlead_client.discovery import dev_socket
from fairlead_client.testing import FakeAgent, message


class Case(unittest.TestCase):
    def setUp(self):
        self.agent = FakeAgent(max_attempts=2).__enter__()
        self.addCleanup(self.agent.__exit__)


class TestJobs(Case):
    def test_a_job_tells_its_story(self):
        def handle(message):
            if not message.snoozes:
                raise fl.Snooze("1m 30s", scope="key")
            if message.attempt == 1:
                raise KeyError("é" * 5000)
            message.output = {"sum": message.json()["n"] + message.cost}
            message.cost = 0

        fl.publish("q", {"n": 1}, key=42, id=17, cost=1200)
        self.assertEqual(fl.wait("q", 1, timeout=0.01).ahead, 0)
        with self.assertLogs("fairlead_client", "ERROR"):
            self.agent.work(fl.Worker("q", handle))
        job = fl.wait("q", id="17", key=42.0)
        self.assertEqual((job.state, job.attempt, job.output), ("done", 2, {"sum": 1201}))
        self.assertRegex(job.attempts[0].error, r"(?s)^KeyError: 'é+\nTraceback.*test_jobs.py.*in handle")
        self.assertLessEqual(len(job.attempts[0].error.encode()), 4096)
        snoozed, _, done = self.agent.settled
        self.assertEqual((snoozed.delay, snoozed.scope, done.cost), ("90.000000s", "key", 0))

    def test_duplicates_replacements_and_cancellations(self):
        duplicates = [fl.publish("q", id="a", key=key).duplicate for key in ("x", "x", "y")]
        self.assertEqual(duplicates, [False, True, False])
        fl.publish("q", id="a", key="x", replace=True)
        self.assertEqual([fl.cancel("q", id="a", key="y") for _ in range(2)], [True, False])
        fl.publish("q", id="a", key="y")
        self.assertEqual([job.state for job in fl.jobs("q")], ["replaced", "cancelled", "waiting", "waiting"])
        with self.assertRaisesRegex(fl.FairleadError, "unknown_job"):
            fl.job("q", id="b")

    def test_a_bad_line_of_a_batch_fails_alone(self):
        with mock.patch("fairlead_client.batch.LINES_PER_REQUEST", 2):
            results = fl.publish_batch("q", [{"data": b"\xff", "priority": "HIGH"}, {"priority": "urgent"}, {"key": "100%25"}])
        self.assertEqual([result.error.code if result.error else result.seq for result in results], [1, "bad_request", 2])
        with self.assertRaisesRegex(TypeError, r"messages\[1\].*prio"):
            fl.publish_batch("q", [{}, {"prio": 1}])
        self.assertEqual([(one.data, one.priority, one.key) for one in self.agent.waiting], [(b"\xff", 0, ""), (b"", 1, "100%25")])

    def test_asyncio_waits_beside_its_worker(self):
        async def handle(message):
            await asyncio.sleep(0.1)
            message.output = "ok"

        async def main():
            published = await fl.publish_async("q", "x")
            worker = asyncio.ensure_future(fl.run_async(fl.Worker("q", handle)))
            job = await fl.wait_async("q", published.seq)
            worker.cancel()
            await asyncio.wait([worker])
            return job

        self.assertEqual(asyncio.run(main()).output, "ok")

    def test_verdicts_count_in_a_task_group(self):
        async def fail(problem):
            raise problem

        async def handle(message):
            if message.attempt + message.snoozes == 1:
                async with asyncio.TaskGroup() as group:
                    for problem in problems:
                        group.create_task(fail(problem))

        for problems, want in (  # noqa: B007
            ([fl.Snooze(1, "short"), fl.Snooze(9, "long")], ("snooze", "long")),
            ([fl.Snooze(9, "one", scope="key"), fl.Snooze(1, "all", scope="queue")], ("snooze", "all")),
            ([fl.Snooze(9), fl.Reject("bad")], ("reject", "bad")),
            ([fl.Snooze(9), KeyError("a bug")], ("nack", "ExceptionGroup: unhandled errors in a TaskGroup (2 sub-exceptions)")),
        ):
            self.agent.settled.clear()
            fl.publish("q")
            with mock.patch("fairlead_client.outcome.log"):
                self.agent.work(fl.Worker("q", handle))
            self.assertEqual(self.agent.settled[0][1:3], want)
        self.assertIn("KeyError: 'a bug'", self.agent.settled[0].traceback)

    def test_verdicts_count_from_another_copy_or_process(self):
        other = runpy.run_path(fl.errors.__file__)
        for problem, result in ((other["Reject"]("bad"), "reject"), (other["Snooze"](9, scope="key"), "snooze")):
            self.assertEqual(settlement(message(), problem)["result"], result)
        for problem in (fl.Snooze(9, "busy", scope="key"), fl.RetryAfter(9), fl.FairleadError("queue_full", "full", status=429)):
            sent = pickle.loads(pickle.dumps(problem))
            self.assertEqual((type(sent), str(sent), vars(sent)), (type(problem), str(problem), vars(problem)))

    def test_an_error_keeps_the_frames_of_the_app(self):
        def own_step():
            library = {}
            steps = "".join(f"def step{n}(): step{n + 1}()\n" for n in range(200))
            exec(compile(steps, "/lib/site-packages/orm.py", "exec"), library)
            library["step0"]()

        with self.assertLogs("fairlead_client", "ERROR"):
            reason = call(lambda _: own_step(), message())["reason"]
        self.assertRegex(reason, r"(?s)^NameError.*in own_step.*frames left out.*in step199$")
        self.assertLessEqual(len(reason.encode()), 4096)

    def test_many_wait_at_an_agent_without_shared_waits(self):
        async def main():
            waits = asyncio.gather(*(fl.wait_async("q", fl.publish("q").seq) for _ in range(40)))
            await fl.wait_async("q", 1, timeout=0.1)
            worker = asyncio.ensure_future(fl.run_async(fl.Worker("q", id, helper=False)))
            states = {job.state for job in await waits}
            worker.cancel()
            await asyncio.wait([worker])
            return states

        self.assertEqual(asyncio.run(main()), {"done"})

    def test_whatever_has_a_text_is_an_id(self):
        for id in (date(2026, 1, 2), Path("/in/a b.csv"), ("report", 17), IPv4Address(1)):
            with self.subTest(id):
                fl.publish("q", id=id)
                self.assertEqual((fl.job("q", id=id).id, fl.cancel("q", id=id)), (str(id), True))
        self.assertEqual(fl.job("q", fl.publish("q", id=False).seq).id, "")
        with self.assertRaisesRegex(TypeError, "id"):
            fl.publish("q", id=object())

    def test_ordinary_values_are_outputs(self):
        def handle(message):
            row = make_dataclass("Row", ["path", "tags"])(Path("/a"), {"x"})
            message.output = {date(2026, 1, 2): [Decimal("0.10"), float("nan"), timedelta(minutes=1), UUID(int=1), b"ok", row]}
            message.cost = 12.5

        fl.publish("q")
        self.agent.work(fl.Worker("q", handle))
        values = ["0.10", None, 60, str(UUID(int=1)), "ok", {"path": "/a", "tags": ["x"]}]
        self.assertEqual((fl.job("q", 1).output, self.agent.settled[0].cost), ({"2026-01-02": values}, 13))

    def test_middleware_of_the_wrong_kind_says_so(self):
        @asynccontextmanager
        async def timed(message):
            yield
            message.output = "timed"

        async def handle(message): ...

        fl.publish("q")
        self.agent.work(fl.Worker("q", handle, middleware=[timed]))
        self.assertEqual(fl.job("q", 1).output, "timed")
        fl.publish("q")
        with self.assertLogs("fairlead_client", "ERROR"):
            self.agent.work(fl.Worker("q", id, middleware=[timed]))
        self.assertIn("make the handler an async def", fl.job("q", 2).attempts[0].error)

    def test_values_as_people_write_them(self):
        published = fl.publish("q", "x", key=0, id=UUID(int=1), priority=2.0, replace=None, delay="1d", headers={"N": 1, "None": None})
        self.assertEqual((published.key, published.priority, self.agent.waiting[0].headers), ("0", 2, {"n": "1"}))
        self.assertEqual(message({"a": 1}, priority="low").priority, 2)
        for option, wrong in (("key", object()), ("id", True), ("cost", float("nan")), ("ttl", [])):
            with self.subTest(option), self.assertRaisesRegex(TypeError, option):
                fl.publish("q", **{option: wrong})
        for name, wrong in (("cost", -1), ("cost", "1"), ("progress", "x" * 1024), ("progress", object())):
            with self.subTest(name), self.assertRaisesRegex(ValueError, name):
                setattr(message(), name, wrong)


class TestProcesses(Case):
    def test_a_crash_costs_one_attempt_of_one_job(self):
        def handle(message):
            if message.data == b"crash":
                os._exit(3)
            message.output = os.getpid()

        for data in ("crash", "healthy"):
            fl.publish("q", data)
        with self.assertLogs("fairlead_client", "ERROR"):
            self.agent.work(fl.Worker("q", handle, concurrency=2, processes=True))
        crashed, healthy = fl.jobs("q")
        self.assertEqual((crashed.state, healthy.state, healthy.attempt), ("dead", "done", 1))
        self.assertIn("exited with code 3", crashed.attempts[0].error)
        with self.assertRaises(ProcessLookupError):
            os.kill(healthy.output, 0)

    def test_a_time_limit_kills_the_process(self):
        fl.publish("q", timeout=0.1)
        with self.assertLogs("fairlead_client", "WARNING"), mock.patch("fairlead_client.worker.KILL_SHARE", 0):
            self.agent.work(fl.Worker("q", lambda message: sum(range(10**12)), concurrency=1, processes=True))
        self.assertEqual([attempt.error for attempt in fl.job("q", 1).attempts], ["timeout", "timeout"])

    def test_a_worker_does_without_its_helper(self):
        stop = threading.Event()
        fl.publish("q")
        with self.assertLogs("fairlead_client", "WARNING") as logs, mock.patch("sys.executable", "/nowhere/uwsgi"):
            fl.run(fl.Worker("q", lambda message: stop.set()), stop=stop)
        self.assertIn("no helper process", logs.output[0])
        self.assertEqual(fl.job("q", 1).state, "done")


class TestDiscovery(unittest.TestCase):
    def test_only_a_private_folder_counts(self):
        with tempfile.TemporaryDirectory() as temporary, mock.patch.dict(os.environ, TMPDIR=temporary):
            folder = f"{temporary}/fairlead-dev-{os.geteuid()}"
            os.mkdir(folder, 0o700)
            os.symlink(f"{temporary}/s", f"{folder}/agent.sock")
            self.assertIsNone(dev_socket())
            open(f"{temporary}/s", "w").close()
            self.assertEqual(dev_socket(), f"{temporary}/s")
            os.chmod(folder, 0o777)
            self.assertIsNone(dev_socket())
