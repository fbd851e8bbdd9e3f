"""Workers whose jobs do not end by themselves, in processes of their own."""

import os
import signal
import subprocess
import sys
import unittest

import fairlead_client as fl
from fairlead_client.testing import FakeAgent

PATIENCE = 30

HANGS_IN_THREADS = """
import asyncio, os, time
from fairlead_client import work

os.cpu_count = os.process_cpu_count = lambda: 1  # so asyncio has five threads

@work("q", concurrency=20, abandon_after=0.1)
async def handle(message):
    await asyncio.to_thread(time.sleep, 600 if message.data else 0)
"""

COUNTS_THREADS = """
import asyncio, os, threading
from fairlead_client import Worker, run

os.cpu_count = os.process_cpu_count = lambda: 1  # so asyncio has five threads
threads, stop, full, ended = set(), threading.Event(), threading.Barrier(5), []

def call():
    threads.add(threading.current_thread())
    full.wait()

async def handle(message):
    await asyncio.gather(*[asyncio.to_thread(call) for _ in range(5)])
    ended.append(message)
    if len(ended) == 20:
        stop.set()

run(Worker("q", handle, concurrency=20), stop=stop)
print(len(threads))
"""

LEAVES_THREADS_BEHIND = """
import asyncio, os, threading
from fairlead_client import offload, work

os.cpu_count = os.process_cpu_count = lambda: 1
offload.HUNG = 0.01

@work("q", concurrency=1)
async def handle(message):
    started, loop = asyncio.Event(), asyncio.get_running_loop()
    call = loop.run_in_executor(None, lambda: (loop.call_soon_threadsafe(started.set), threading.Event().wait()))
    await started.wait()
    call.cancel()
"""

STUCK = """
import asyncio, sys, time
from fairlead_client import Worker, run

async def task(message):
    await asyncio.sleep(600 if message.data else 0)

def plain(message):
    time.sleep(600 if message.data else 0)

pool = sys.argv[1] == "pool"
run(Worker("q", plain if pool else task, concurrency=1, processes=pool, abandon_after=0))
"""

IGNORES_A_CANCEL = """
import asyncio, sys, time
from fairlead_client import work, worker

worker.MIN_CANCEL_GRACE = 0

def stuck():
    print(flush=True)
    time.sleep(600)

@work("q", abandon_after=0.1)
async def handle(message):
    stuck() if sys.argv[1] == "loop" else await asyncio.to_thread(stuck)
"""

FORKS_BESIDE_A_LOG = """
import io, logging, os, sys, threading
from fairlead_client import work

class Slow(io.RawIOBase):
    def writable(self):
        return True

    def write(self, data):
        if os.getpid() == worker:
            writing.set()
            threading.Event().wait()
        return len(data)

worker, writing, log = os.getpid(), threading.Event(), logging.getLogger("app")
log.addHandler(logging.StreamHandler(io.TextIOWrapper(io.BufferedWriter(Slow()))))
threading.Thread(target=log.error, args=["the fork comes in the middle of this"], daemon=True).start()
writing.wait()

@work("q", processes=True)
def handle(message):
    log.error("and the child logs too")
"""

STARTS_A_PROGRAM = """
import subprocess
from fairlead_client import work

@work("q", processes=True)
def handle(message):
    subprocess.run(["sh", "-c", "trap '' TERM; echo started; exec sleep 60"])
"""

READS_ITS_TERMINAL = """
import os, subprocess, sys, termios
from fairlead_client import work

os.close(os.open(os.ttyname(0), os.O_RDWR))  # which makes it the controlling terminal
mode = termios.tcgetattr(0)
mode[3] |= termios.TOSTOP
termios.tcsetattr(0, termios.TCSANOW, mode)

@work("q", processes=True)
def handle(message):
    subprocess.run(["sh", "-c", "echo hello >&0; read line; read line </dev/tty"], stderr=subprocess.DEVNULL)
"""


class TestStuck(unittest.TestCase):
    def setUp(self):
        self.agent = FakeAgent(max_attempts=1).__enter__()
        self.addCleanup(self.agent.__exit__)

    def start(self, source, *arguments, **options):
        script = subprocess.Popen([sys.executable, "-c", source, *arguments], **{"stderr": subprocess.DEVNULL, **options})
        self.addCleanup(script.__exit__, None, None, None)
        self.addCleanup(script.kill)
        return script

    def assert_works(self):
        self.assertEqual(fl.wait("q", fl.publish("q").seq, timeout=PATIENCE).state, "done")

    def until_running(self, count):
        with self.agent.changed:
            while len(self.agent.running) < count:  # a pull notifies nobody
                self.agent.changed.wait(0.01)

    def test_jobs_that_hang_in_threads_hold_up_neither_others_nor_a_stop(self):
        for _ in range(6):
            fl.publish("q", "hang", timeout=1)
        script = self.start(HANGS_IN_THREADS)
        self.until_running(6)
        self.assert_works()
        script.send_signal(signal.SIGTERM)
        self.assertEqual(script.wait(PATIENCE), 0)

    def test_all_jobs_share_asyncios_limit_on_threads(self):
        for _ in range(20):
            fl.publish("q")
        self.assertEqual(self.start(COUNTS_THREADS, stdout=subprocess.PIPE).communicate(timeout=PATIENCE)[0], b"5\n")

    def test_threads_that_ended_jobs_left_hanging_are_replaced(self):
        self.start(LEAVES_THREADS_BEHIND)
        for _ in range(7):
            self.assert_works()

    def test_a_cancel_ends_a_stuck_task_or_process(self):
        for kind in ("task", "pool"):
            with self.subTest(kind):
                stuck = fl.publish("q", "hang")
                script = self.start(STUCK, kind)
                self.until_running(1)
                fl.cancel("q", stuck.seq)
                self.assert_works()
                script.terminate()
                self.assertEqual(script.wait(PATIENCE), 0)

    def test_a_stop_does_not_wait_for_a_cancelled_call_that_blocks(self):
        for blocks, code in [("thread", 0), ("loop", -signal.SIGKILL)]:
            with self.subTest(blocks):
                stuck = fl.publish("q")
                script = self.start(IGNORES_A_CANCEL, blocks, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
                script.stdout.readline()
                fl.cancel("q", stuck.seq)
                script.terminate()
                self.assertIn(b", in stuck", script.communicate(timeout=PATIENCE)[1])
                self.assertEqual(script.returncode, code)

    def test_the_pool_forks_while_a_thread_logs(self):
        self.start(FORKS_BESIDE_A_LOG)
        self.assert_works()

    @unittest.skipUnless(sys.platform == "linux", "Linux only")
    def test_a_program_of_a_job_ends_with_a_killed_worker(self):
        fl.publish("q")
        script = self.start(STARTS_A_PROGRAM, stdout=subprocess.PIPE)
        self.assertEqual(script.stdout.readline(), b"started\n")
        script.kill()
        self.assertEqual(script.communicate(timeout=PATIENCE)[0], b"")  # the pipe ends with its last writer

    def test_a_terminal_does_not_stop_a_job(self):
        ours, theirs = os.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        self.start(READS_ITS_TERMINAL, stdin=theirs, start_new_session=True)
        self.assert_works()
