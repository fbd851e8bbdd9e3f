"""A test case with a real agent, and real workers in processes of their own."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

import django

from fairlead_client import FairleadError, jobs

os.environ["DJANGO_SETTINGS_MODULE"] = "shop.settings"
django.setup()

PATIENCE = 120  # seconds
QUEUE = "fair_share: true, priority_levels: 5, history: 1h, app_cancel: true"


def backend(queues=("default", "shop.mail"), **options):
    """Return a value for TASKS."""
    return {"default": {"BACKEND": "fairlead_client.django.Backend", "QUEUES": list(queues), "OPTIONS": options}}


def unavailable(why):
    """Skip a test that lacks a tool. CI must have everything, so there it fails."""
    raise AssertionError(why) if os.environ.get("CI") else unittest.SkipTest(why)


class Case(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.folder = Path(tempfile.mkdtemp(prefix="dj"))
        self.addCleanup(shutil.rmtree, self.folder)
        os.environ.update(FAIRLEAD_SOCKET=f"{self.folder}/agent.sock", SHOP_FOLDER=str(self.folder))

    def spawn(self, command, log, **options):
        with open(self.folder / log, "a") as output:
            process = subprocess.Popen(command, stdout=output, stderr=output, **options)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def agent(self, default=QUEUE, mail=QUEUE, more="", nats=None):
        """Start an agent with these settings of its queues. Started again, it has its jobs."""
        queues = [f"{{name: {name}, {lines}}}" for name, lines in (("default", default), ("shop-mail", mail)) if lines is not None]
        file = self.folder / "fairlead.yaml"
        nats = nats or f"embedded: {{store_dir: {self.folder}/data, sync_interval: 2m}}"
        file.write_text(
            f"agent: {{id: pod-1}}\nnats: {{{nats}}}\n"
            f"listen: {{socket: {self.folder}/agent.sock, probes_http: '', dashboard_http: ''}}\nqueues: [{', '.join(queues)}]\n{more}"
        )
        process = self.spawn(["fairlead", "run", "--config", file], "agent.log")
        self.until(lambda: list(jobs("default")) is not None, "the agent serves")
        return process

    def worker(self, *flags, **settings):
        environment = {**os.environ, "SHOP_SETTINGS": json.dumps(settings)}
        return self.spawn([sys.executable, "-m", "django", "fairlead_worker", *flags], "worker.log", env=environment)

    def manage(self, *arguments, **settings):
        """Run a command to its end, and return its exit code and what it has printed."""
        environment = {**os.environ, "SHOP_SETTINGS": json.dumps(settings)}
        done = subprocess.run([sys.executable, "-m", "django", *arguments], env=environment, capture_output=True, text=True, timeout=PATIENCE)
        return done.returncode, done.stdout + done.stderr

    def fairlead(self, *arguments):
        subprocess.run(["fairlead", *arguments], check=True, capture_output=True, timeout=PATIENCE)

    def text(self, name):
        path = self.folder / name
        return path.read_text() if path.exists() else ""

    def notes(self, log="ran"):
        return [json.loads(line) for line in self.text(log).split("\n")[:-1]]

    def signals(self, result):
        return [tuple(rest[:2]) for result_id, *rest in self.notes("signals") if result_id == result.id]

    def open(self, gate="open"):
        (self.folder / gate).touch()

    def until(self, condition, what):
        end, last = time.monotonic() + PATIENCE, None
        while time.monotonic() < end:
            try:
                if found := condition():
                    return found
            except FairleadError as error:
                last = error
            time.sleep(0.02)
        self.fail(f"waited in vain until {what} ({last})\n{self.text('worker.log')[-3000:]}\n{self.text('agent.log')[-3000:]}")

    def finished(self, result):
        self.until(lambda: result.refresh() or (result.is_finished and result.finished_at), f"{result.task.name} ends")
        return result
