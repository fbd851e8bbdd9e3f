"""The ways in and out that the manual describes: installing, the example, and moving between Redis and Fairlead."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import shop
from world import PATIENCE, ROOT, Program, World, long, until


class Moving(World):
    def move(self, old, new):
        """Publish to the old broker, and drain it with a worker that writes to the new one."""
        app = shop.make(self.config(broker_url=old))
        add = app.tasks["add"]
        results = [
            (add.s(1, 2, account="acme") | add.s(3, account="acme"))(),
            app.send_task("early", ["retried"], {"retries": 2}),
            app.send_task("early", ["delayed"], countdown=2),
        ]
        self.worker("-P solo", broker_url=new)
        self.worker("-P solo", broker_read_url=old, broker_write_url=new)
        self.assertEqual([result.get(PATIENCE) for result in results], [6, "retried", "delayed"])
        self.drained()
        self.assertEqual(sorted(self.starts()), ["delayed", "retried", "retried", "retried"])
        return results[0]

    def test_from_redis(self):
        self.assertEqual(self.ended(self.move(self.redis_url, self.app.conf.broker_url)).key, "acme")

    def test_back_to_redis(self):
        self.assertEqual(self.jobs(self.move(self.app.conf.broker_url, self.redis_url)), [])


class Installing(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="fl")))
        self.env = {name: value for name, value in os.environ.items() if name not in ("PYTHONPATH", "FAIRLEAD_SOCKET")}

    def call(self, *command, **options):
        subprocess.run(command, cwd=self.folder, env=self.env, check=True, capture_output=True, timeout=PATIENCE, **options)

    def pip(self, *arguments):
        """Run pip, which downloads the build backend. It needs time to repeat a download that stalls."""
        command = (sys.executable, "-m", "pip", "--timeout", "30", *arguments)
        subprocess.run(command, cwd=self.folder, env=self.env, check=True, capture_output=True, timeout=4 * PATIENCE)

    def start(self, *command):
        program = Program(command, self.folder / f"{Path(command[0]).name}.log", cwd=self.folder, env=self.env)
        self.addCleanup(program.stop)
        return program

    def install_and_run(self, requirement):
        """Run the first example of the manual against a dev agent."""
        self.pip("install", "--no-deps", "--target", "site", requirement)
        self.env.update(PYTHONPATH=str(self.folder / "site"), TMPDIR=str(self.folder))
        [app, use] = re.findall(r"```python\n(.*?)```", (ROOT / "docs/celery.md").read_text(), re.DOTALL)[:2]
        (self.folder / "shop.py").write_text(app)
        agent = self.start("fairlead", "run", "--dev").says("FAIRLEAD_SOCKET=")
        self.env["FAIRLEAD_SOCKET"] = re.search("FAIRLEAD_SOCKET=(.*)", agent.said())[1]
        worker = self.start(sys.executable, "-m", "celery", "-A", "shop", "worker", "-c", "1", "--without-mingle")
        self.call(sys.executable, "-c", use)
        until("both tasks run", lambda: worker.said().count("report for") == 2)

    def test_from_a_wheel(self):
        self.pip("wheel", "--no-deps", ROOT / "clients/python")
        self.install_and_run(f"{next(self.folder.glob('*.whl'))}[celery]")

    def test_from_a_git_url(self):
        shutil.copytree(ROOT / "clients/python", self.folder / "clone/clients/python")
        for arguments in (["init"], ["add", "."], ["-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", "Copy"]):
            self.call("git", "-C", "clone", *arguments)
        self.install_and_run(f"fairlead-client[celery] @ git+file://{self.folder}/clone#subdirectory=clients/python")


class Example(unittest.TestCase):
    def table(self, *arguments, figures=r"([\d.,]+)(?: s)? +([\d,]+)"):
        said = subprocess.run([ROOT / "examples/celery/run", *arguments], capture_output=True, text=True, timeout=600)
        print(said.stdout)
        self.assertEqual(said.returncode, 0, said.stderr)
        rows = re.findall(rf"^(Redis|Fairlead) +{figures}$", said.stdout, re.MULTILINE)
        return {name: [float(number.replace(",", "")) for number in numbers] for name, *numbers in rows}

    @long
    def test_the_flood(self):
        table = self.table()
        self.assertLessEqual(table["Fairlead"][1], 4)
        self.assertGreaterEqual(table["Redis"][1], 100 * max(table["Fairlead"][1], 1))

    @long
    def test_the_hang(self):
        table = self.table("hang", "--tasks", "8", figures=r"(\d+) of (20) .*")
        self.assertEqual((table["Redis"][0], table["Fairlead"][0]), (0, 20))

    @long
    def test_the_benchmark(self):
        table = self.table("speed", "--tasks", "100", "--rounds", "1")
        self.assertEqual({name: min(rates) > 0 for name, rates in table.items()}, {"Redis": True, "Fairlead": True})
