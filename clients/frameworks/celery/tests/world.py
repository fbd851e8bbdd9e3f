"""A test class's agent, its Redis for results, and the workers that its tests start. Everything listens on Unix sockets."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

import celery
import fairlead_client
import shop
from celery.result import AsyncResult
from fairlead_client.connection import shared

PATIENCE = 90
ROOT = Path(__file__).resolve().parents[4]
QUEUE = {"fair_share": True, "history": "1h", "app_cancel": True, "retry": {"max_attempts": 3, "backoff": ["50ms"]}}

del AsyncResult.__del__  # it would wait for the Redis of a class that has ended

long = unittest.skipUnless(os.environ.get("LONG_TESTS"), "set LONG_TESTS=1")
CELERY = celery.VERSION[:2]


def until(what, condition):
    """Return the condition's first true value."""
    end = time.monotonic() + PATIENCE
    while not (value := condition()):
        if time.monotonic() > end:
            raise AssertionError(f"it never happened: {what}")
        time.sleep(0.03)
    return value


class Program:
    def __init__(self, command, log, **options):
        self._log = log
        with log.open("ab") as out:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out, **options)

    def said(self):
        return self._log.read_text()

    def says(self, text):
        until(f"{self._log.name} says {text!r}", lambda: self.process.poll() is not None or text in self.said())
        assert text in self.said(), self.said()
        return self

    def wait(self):
        return self.process.wait(PATIENCE)

    def stop(self):
        self.process.terminate()
        return self.wait()

    def kill(self):
        self.process.kill()
        self.wait()


class World(unittest.TestCase):
    queues = {"celery": {}}  # what each has besides QUEUE
    capsules = []
    settings = {}
    running = None  # a worker that serves all tests of the class
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(tempfile.mkdtemp(prefix="fl"))
        cls.addClassCleanup(shutil.rmtree, cls.folder)
        cls.socket = str(cls.folder / "agent.sock")
        cls.redis_url = f"redis+socket://{cls.folder}/redis.sock"
        redis = Program(["redis-server", "--port", "0", "--unixsocket", "redis.sock", "--save", ""], cls.folder / "redis.log", cwd=cls.folder)
        cls.addClassCleanup(redis.kill)
        config = {
            "agent": {"drain_timeout": "1s"},
            "nats": {"embedded": {"store_dir": str(cls.folder / "store"), "sync_interval": "2m"}},
            "listen": {"socket": cls.socket, "probes_http": "", "dashboard_http": ""},
            "queues": [{"name": name, **QUEUE, **more} for name, more in cls.queues.items()],
            **({"capsules": cls.capsules} if cls.capsules else {}),
        }
        (cls.folder / "fairlead.yaml").write_text(json.dumps(config))
        cls.start_agent()
        cls.addClassCleanup(lambda: cls.agent.kill())
        redis.says("Ready to accept")
        cls.app = shop.make(cls.config())
        cls.started = 0

    @classmethod
    def start_agent(cls):
        cls.agent = Program(["fairlead", "run", "--config", cls.folder / "fairlead.yaml"], cls.folder / "agent.log")

        def serves():
            try:
                return all(cls.status(name) for name in cls.queues)
            except fairlead_client.FairleadError:
                assert cls.agent.process.poll() is None, cls.agent.said()

        until("the agent serves", serves)

    @classmethod
    def config(cls, **more):
        return {"broker_url": f"fairlead://{cls.socket}", "result_backend": cls.redis_url, **cls.settings, **more}

    @classmethod
    def launch(cls, *arguments, cleanup=None, **settings):
        """Start the celery command, which is killed at the end of the class unless cleanup says otherwise."""
        cls.started += 1
        env = {**os.environ, "SHOP_FOLDER": str(cls.folder), "SHOP_SETTINGS": json.dumps(cls.config(**settings)), "C_FORCE_ROOT": "1"}
        command = [sys.executable, "-m", "celery", "-A", "shop", *arguments]
        program = Program(command, cls.folder / f"celery{cls.started}.log", env=env, cwd=Path(__file__).parent)
        (cleanup or cls.addClassCleanup)(program.kill)
        return program

    def celery(self, *arguments, **settings):
        return self.launch(*arguments, cleanup=self.addCleanup, **settings)

    def worker(self, flags="", **settings):
        """Start a worker for this test, and return when it is ready."""
        name = f"w{self.started}@test"
        return self.celery("worker", "-l", "info", "-n", name, "--without-mingle", *flags.split(), **settings).says(" ready.")

    def setUp(self):
        (self.folder / "notes").write_text("")
        self.addCleanup(self.tidy, self.started)

    def tidy(self, started_before):
        """Leave nothing of this test's workers to the next one: a killed worker's helper pulls for a moment more, and its jobs come back."""
        if self.started == started_before or type(self).running:
            return
        until("no worker pulls", lambda: not any(capsule["pulls"] for capsule in self.admin("GET", "/v1/status")["capsules"]))
        for queue in self.queues:
            until(f"no worker has a job of {queue}", lambda queue=queue: not self.status(queue)["in_flight"])
            self.admin("POST", f"/v1/queues/{queue}/purge")

    def run(self, result=None):
        before = len(result.failures) + len(result.errors)
        super().run(result)
        if len(result.failures) + len(result.errors) > before:
            for log in sorted(self.folder.glob("celery*.log"), key=os.path.getmtime)[-1:]:
                print(f"---- {log.name} ----\n{log.read_text()[-2500:]}", file=sys.stderr)
        return result

    def send(self, task, label, options=None, **kwargs):
        return self.app.send_task(task, [label], kwargs, **(options or {}))

    def open(self, gate):
        (self.folder / gate).touch()

    def notes(self, event, label=None):
        notes = map(json.loads, (self.folder / "notes").read_text().split("\n")[:-1])
        return [note for note in notes if note["event"] == event and label in (None, note["label"])]

    def starts(self, count=1, label=None):
        """Wait for so many starts, and return the labels of all."""
        until(f"{count} of {label} start", lambda: len(self.notes("start", label)) >= count)
        return [note["label"] for note in self.notes("start", label)]

    @classmethod
    def status(cls, queue="celery"):
        return json.loads(shared(cls.socket).call("GET", f"/v1/queues/{queue}"))

    def jobs(self, task_id, queue="celery"):
        return list(fairlead_client.jobs(queue, id=getattr(task_id, "id", task_id), socket=self.socket))

    def ended(self, result, queue="celery"):
        """Wait for the end of a task's only job, and return it. A dead one gets its time once its letter is stored."""
        [job] = until("the job ends", lambda: [job for job in self.jobs(result, queue) if job.ended and job.ended_at])
        return job

    def drained(self, queue="celery"):
        until(f"{queue} is empty", lambda: not any(map(self.status(queue).get, ("waiting", "in_flight", "delayed"))))

    def admin(self, method, path, body=None):
        return json.loads(shared(str(self.folder / "admin.sock")).call(method, path, json.dumps(body).encode() if body else b"") or "null")

    def last_error(self, job):
        return self.admin("GET", f"/v1/queues/{job.queue}/dead/{job.seq}")["last_error"]
