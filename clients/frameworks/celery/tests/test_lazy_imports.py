"""The first app of the manual, in a Python that imports each module only at its first use."""

import os
import re
import subprocess
import sys
import unittest

import fairlead_client
from world import PATIENCE, ROOT, Program, World

FOLLOW_UP = """
@app.task
def inspect(account):
    from fairlead_client.outages import running
    print(f"the delivery is known: {running.get() is not None}")
    report.delay("a follow-up")
"""


@unittest.skipIf(sys.version_info < (3, 15), "imports cannot be lazy yet")
class LazyImports(World):
    def test_tasks_are_sent_and_run(self):
        app = re.search(r"```python\n(.*?)```", (ROOT / "docs/celery.md").read_text(), re.DOTALL)[1]
        (self.folder / "shop.py").write_text(app + FOLLOW_UP)
        python = [sys.executable, "-X", "lazy_imports=all"]
        options = {"cwd": self.folder, "env": {**os.environ, "FAIRLEAD_SOCKET": self.socket, "C_FORCE_ROOT": "1"}}
        subprocess.run([*python, "-c", "import shop; shop.inspect.delay(account='acme')"], check=True, timeout=PATIENCE, **options)
        worker = Program([*python, "-m", "celery", "-A", "shop", "worker", "-c", "1", "--without-mingle"], self.folder / "celery.log", **options)
        self.addCleanup(worker.kill)
        worker.says("report for a follow-up")
        self.assertIn("the delivery is known: True", worker.said())
        self.assertEqual(worker.stop(), 0)
        self.assertEqual([job.key for job in fairlead_client.jobs("celery", key=fairlead_client.ANY_TENANT, state="done", socket=self.socket)], ["acme"] * 2)
