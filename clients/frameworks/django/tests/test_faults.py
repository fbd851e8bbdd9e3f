"""Workers, agents and databases that die."""

import glob
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from collections import Counter
from importlib.util import find_spec

from harness import PATIENCE, QUEUE, Case, backend, unavailable
from django.test import override_settings
from shop import tasks

from fairlead_client import jobs

TASKS = 1000
SLOTS = 8
NOBODY = 65534


class TestKills(Case):
    def under_load(self, kill):
        """Call kill while every slot is held in the middle of a backlog, and see every task through."""
        self.queue = QUEUE + ", retry: {backoff: [100ms]}, ack_wait: 5s"
        self.running_agent = self.agent(self.queue)
        held = range(TASKS // 2, TASKS // 2 + SLOTS)
        results = [(tasks.gated if number in held else tasks.echo).enqueue(number) for number in range(TASKS)]
        self.running_worker = self.worker("--concurrency", str(SLOTS), "-v", "0")
        self.until(lambda: set(held) <= set(self.notes()), "every slot is held")
        kill()
        self.until(lambda: len(set(self.notes())) == TASKS and len(list(jobs("default", state="done"))) == TASKS, "all are done")
        self.assertEqual([self.finished(result).return_value for result in results], list(range(TASKS)))
        return results, held, Counter(self.notes())

    def test_a_killed_worker(self):
        def kill():
            self.until(lambda: len(list(jobs("default", state="done"))) == TASKS // 2, "the first half is settled")
            self.running_worker.kill()
            self.running_worker.wait()
            self.open()
            self.worker("--concurrency", str(SLOTS), "-v", "0")

        results, held, runs = self.under_load(kill)
        self.assertEqual(runs, {number: 2 if number in held else 1 for number in range(TASKS)})
        self.assertEqual({results[number].attempts for number in held}, {2})

    def test_a_killed_agent(self):
        def kill():
            self.open()  # so that it dies among pulls and settlements
            self.running_agent.kill()
            self.running_agent.wait()
            self.spawn(self.running_agent.args, "agent.log")
            with override_settings(TASKS=backend(enqueue_timeout=120)):
                self.finished(tasks.sized.using(queue_name="shop.mail").enqueue(1))

        self.under_load(kill)
        self.assertIsNone(self.running_worker.poll())


class TestRestart(Case):
    def test_a_task_enqueues_across_a_restart_and_runs_once(self):
        self.enqueue_across_a_restart(tasks.gated_parent, enqueue_timeout=0)

    def test_a_cancelled_enqueue_is_not_repeated(self):
        self.enqueue_across_a_restart(tasks.impatient_parent, enqueue_timeout=PATIENCE)

    @unittest.skipUnless(os.environ.get("LONG_TESTS"), "set LONG_TESTS=1")
    def test_a_task_is_told_when_its_worker_and_its_agent_stop(self):
        agent = self.agent(more="capsules: [{name: default, queues: [default], lease: 10m}]\n")
        worker = self.worker("--queue", "default")
        tasks.saving.enqueue()
        self.until(self.notes, "the task has started")
        worker.terminate()
        agent.terminate()
        self.assertEqual((worker.wait(PATIENCE), self.notes()), (0, ["started", "saved"]))

    def enqueue_across_a_restart(self, parent, **options):
        agent = self.agent()
        self.worker(TASKS=backend(**options))
        result = parent.enqueue()
        self.until(self.notes, "the task has started")
        agent.kill()
        agent.wait()
        self.open()
        self.until(lambda: "enqueues" in self.notes(), "the task enqueues")
        self.agent()
        self.assertEqual(self.finished(result).status, "SUCCESSFUL")
        self.until(lambda: len(list(jobs("default", state="done"))) >= 2 and "child" in self.notes(), "the child is done")
        self.assertEqual(self.notes(), ["started", "enqueues", "child"])


class TestDatabase(Case):
    def setUp(self):
        super().setUp()
        initdb = max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default=shutil.which("initdb"))
        if initdb is None or find_spec("psycopg") is None:
            unavailable("PostgreSQL or psycopg is missing: run .ci/hosts and .ci/frameworks")
        self.tools = os.path.dirname(initdb)
        self.home = tempfile.mkdtemp(prefix="pg")
        self.addCleanup(shutil.rmtree, self.home)
        self.as_owner = {"cwd": self.home}
        if os.geteuid() == 0:  # PostgreSQL refuses root
            os.chown(self.home, NOBODY, NOBODY)
            self.as_owner.update(user=NOBODY, group=NOBODY)
        subprocess.run([initdb, "-D", "data", "-U", "app", "-A", "trust", "--no-sync", "--no-locale", "-E", "UTF8"], check=True, capture_output=True, **self.as_owner)

    def postgres(self):
        """Start the server, and return the function that stops it."""
        server = self.spawn([f"{self.tools}/postgres", "-D", "data", "-k", self.home, "-h", "", "-F"], "postgres.log", **self.as_owner)

        def stop():
            server.send_signal(signal.SIGINT)
            server.wait()

        self.addCleanup(stop)
        self.until(lambda: subprocess.run([f"{self.tools}/pg_isready", "-q", "-h", self.home, "-U", "app", "-d", "postgres"]).returncode == 0, "it is up")
        return stop

    def test_no_task_fails_of_a_restart_and_connections_last_as_the_settings_say(self):
        self.agent()
        database = {"ENGINE": "django.db.backends.postgresql", "HOST": self.home, "USER": "app", "NAME": "postgres"}
        self.worker("--queue", "default", DATABASES={"default": {**database, "CONN_MAX_AGE": None}})
        self.worker("--queue", "shop.mail", DATABASES={"default": database})
        for first, second in ((tasks.query, tasks.aquery), (tasks.aquery, tasks.query), (tasks.query, tasks.query)):
            stop = self.postgres()
            for queue, connections in (("default", 1), ("shop.mail", 2)):
                results = [self.finished(task.using(queue_name=queue).enqueue()) for task in (first, second)]
                self.assertEqual([result.errors for result in results], [[], []])
                self.assertEqual(len({result.return_value for result in results}), connections)
            stop()
