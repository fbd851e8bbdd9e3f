"""Remote control, events, and kombu without Celery."""

import json
import os
import queue
import secrets
import socket
import subprocess
import sys
import threading
import uuid
from pathlib import Path
from unittest import mock

import kombu
import shop
from fairlead_client import FairleadError
from fairlead_client.connection import shared
from kombu.common import Broadcast
from kombu.exceptions import OperationalError
from world import PATIENCE, World, until


class Control(World):
    queues = {"celery": {}, "extra": {}, "guarded": {"app_cancel": False}, "shop-reports": {"history": "0s"}}

    def ask(self, command, **arguments):
        [reply] = self.app.control.broadcast(command, arguments, reply=True, limit=1, timeout=PATIENCE)
        return next(iter(reply.values()))

    def test_queues_and_processes_can_be_added_and_removed(self):
        worker = self.worker("-c 1")
        self.ask("add_consumer", queue="missing")
        worker.says("queue missing is not consumed: unknown_queue")
        self.ask("add_consumer", queue="extra")
        self.assertEqual(self.send("early", "e", {"queue": "extra"}).get(PATIENCE), "e")
        self.ask("cancel_consumer", queue="extra")
        until("only one is left", lambda: [found["name"] for found in self.ask("active_queues")] == ["celery"])
        self.ask("pool_grow", n=2)
        for _ in range(3):
            self.send("early", "g", gate="grown")
        self.starts(3, "g")
        self.send("early", "left", {"queue": "extra"})
        self.open("grown")
        self.drained()
        self.assertIn("Purged 1 message", self.finished("purge", "-f", "-Q", "extra"))

    def test_tasks_of_an_earlier_session_keep_their_slots(self):
        def slots():
            return sum(worker["slots"] for worker in self.admin("GET", "/v1/workers")["workers"])

        self.worker("-c 2")
        for _ in range(5):
            self.send("early", "s", gate="earlier")
        self.starts(2)
        self.ask("pool_grow", n=1)  # the worker opens another session for that
        self.starts(3)
        self.assertEqual(self.status()["in_flight"], 3)
        self.agent.kill()
        type(self).start_agent()
        until("remote control works again", lambda: self.app.control.ping(limit=1))
        self.ask("pool_grow", n=1)
        self.starts(4)
        self.assertEqual(slots(), 1)
        self.open("earlier")
        until("all slots are declared again", lambda: slots() == 4)
        self.drained()

    def test_autoscale_reaches_its_maximum(self):
        self.worker("--autoscale 3,1")
        for n in range(4):
            self.send("early", n, gate="scaled")
        self.starts(3)
        self.assertEqual(self.status()["in_flight"], 3)
        self.open("scaled")
        self.drained()

    def finished(self, *arguments):
        command = self.celery(*arguments)
        command.wait()
        return command.said()

    def test_purge_names_the_setting_that_it_needs(self):
        self.send("early", "kept", {"queue": "guarded"})
        self.assertIn("app_cancel", self.finished("purge", "-f", "-Q", "guarded"))
        self.assertEqual(self.status("guarded")["waiting"], 1)

    def test_purge_says_that_it_leaves_delayed_tasks(self):
        def purge():
            self.send("early", "waiting", {"queue": "shop.reports"})
            command = [sys.executable, "-m", "celery", "-A", "shop", "purge", "-f", "-Q", "shop.reports"]
            env = {**os.environ, "SHOP_SETTINGS": json.dumps(self.config())}
            done = subprocess.run(command, env=env, cwd=Path(__file__).parent, capture_output=True, text=True, timeout=PATIENCE)
            self.assertEqual((done.returncode, done.stdout), (0, "Purged 1 message from 1 known task queue.\n"))
            return done.stderr

        self.assertNotIn("delayed", purge())
        self.send("early", "delayed", {"queue": "shop.reports", "countdown": 3600})
        notice = purge()
        self.assertEqual(self.status("shop-reports")["delayed"], 1)
        self.assertRegex(notice, "has left delayed jobs.*fairlead delayed list shop-reports.*fairlead delayed cancel shop-reports")

    def test_purge_works_if_it_cannot_look_for_delayed_tasks(self):
        pool = shared(self.socket)
        call_once = pool.call_once

        def without_lists(method, path, *args):
            if "state=delayed" in path:
                raise FairleadError("broker_unavailable", "no leader", status=503)
            return call_once(method, path, *args)

        self.send("early", "waiting", {"queue": "extra"})
        with self.app.connection() as connection, mock.patch.object(pool, "call_once", without_lists), self.assertLogs("fairlead_client") as logs:
            self.assertEqual(connection.default_channel.queue_purge("extra"), 1)
        [notice] = logs.output
        self.assertRegex(notice, "may have left delayed jobs.*fairlead delayed list extra")

    def test_events_reach_a_monitor_also_after_the_agent_has_restarted(self):
        settings = {"task_send_sent_event": True, "event_exchange": "shop-events"}
        app, events, ready = shop.make(self.config(**settings)), [], threading.Event()
        receiver = app.events.Receiver(app.connection(), handlers={"*": events.append})
        receiver.on_consume_ready = lambda *_, **__: ready.set()
        monitor = threading.Thread(target=receiver.capture)
        monitor.start()
        self.addCleanup(monitor.join)
        self.addCleanup(setattr, receiver, "should_stop", True)
        self.assertTrue(ready.wait(PATIENCE))
        self.worker("-c 1 -E --heartbeat-interval 1", **settings)
        result = app.send_task("add", [1, 2])
        expected = {"task-sent", "task-received", "task-started", "task-succeeded"}
        until("all events come", lambda: {event["type"] for event in events if event.get("uuid") == result.id} == expected)
        self.assertEqual([event["type"] for event in events].count("worker-online"), 1)
        self.drained()

        self.agent.kill()
        self.start_agent()
        events.clear()
        until("heartbeats come again", lambda: any(event["type"] == "worker-heartbeat" for event in events))
        until("it answers again", lambda: self.app.control.ping(limit=1, timeout=1))

    def test_a_new_worker_learns_what_is_revoked_and_both_get_broadcast_tasks(self):
        self.worker("-P solo -Q celery,everyone", everyone=True)
        self.app.control.revoke("known", reply=True, limit=1, timeout=PATIENCE)
        second = self.celery("worker", "-P", "solo", "-l", "info", "-n", "second@test", "-Q", "celery,everyone", everyone=True)
        second.says(" ready.")
        self.assertIn("mingle: searching for neighbors", second.said())
        if "mingle: all alone" not in second.said():  # it waits only a second for an answer
            self.assertEqual(self.app.control.inspect(["second@test"], timeout=PATIENCE).revoked(), {"second@test": ["known"]})
        shop.make(self.config(task_queues=[Broadcast("everyone")])).send_task("early", ["all"], queue="everyone")
        self.starts(2)
        self.assertEqual(len({note["pid"] for note in self.notes("start")}), 2)


class LargeMessages(World):
    queues = {"celery": {"limits": {"max_payload": "1MiB"}}}  # as on a NATS server with its default settings

    def revoked(self, worker):
        [ids] = self.app.control.inspect([worker], timeout=PATIENCE).revoked().values()
        return set(ids)

    def test_a_new_worker_learns_50000_revoked_ids_and_starts_again_with_them(self):
        ids = [str(uuid.uuid4()) for _ in range(50_000)]
        flags = ["worker", "-P", "solo", "-l", "info", "--statedb"]
        # With a result backend, Celery would store a state for each id, which takes minutes on a busy machine.
        first = self.celery(*flags, self.folder / "first", "-n", "first@test", result_backend="disabled").says(" ready.")
        self.app.control.revoke(ids, reply=True, limit=1, timeout=PATIENCE)
        self.assertEqual(self.revoked("first@test"), set(ids))
        self.celery(*flags, self.folder / "second", "-n", "second@test", extension="patient_mingle").says(" ready.")
        self.assertEqual(first.stop(), 0)
        result = self.send("early", "revoked", {"task_id": ids[-1]})
        self.assertEqual((self.ended(result).state, result.state, self.starts(0)), ("done", "REVOKED", []))
        self.celery(*flags, self.folder / "first", "-n", "first@test").says(" ready.")

    def test_inspect_shows_large_arguments(self):
        self.worker("-P threads -c 4")
        paddings = {secrets.token_urlsafe(450_000) for _ in range(4)}
        for padding in paddings:
            self.send("early", "large", gate="inspected", padding=padding)
        self.starts(4)
        [active] = self.app.control.inspect(limit=1, timeout=PATIENCE).active().values()
        self.assertEqual({task["kwargs"]["padding"] for task in active}, paddings)
        self.open("inspected")
        self.drained()

    def test_the_size_limit_of_a_task(self):
        self.send("early", "fits", {"countdown": 600}, padding="x" * 760 * 1024)
        with self.assertRaisesRegex(OperationalError, "payload_too_large"):
            self.send("early", "does not fit", padding="x" * 768 * 1024)


class Kombu(World):
    queues = {"plain": {}, "brief": {}, "counted": {}}

    def connect(self):
        return self.enterContext(kombu.Connection(self.app.conf.broker_url))

    def test_ack_requeue_and_reject(self):
        simple = self.connect().SimpleQueue("plain")
        simple.put({"n": 1}, headers={"k": "v"})
        self.assertEqual(simple.qsize(), 1)
        simple.get_nowait().requeue()
        message = simple.get(timeout=PATIENCE)
        self.assertEqual((message.payload, message.headers, message.delivery_info["redelivered"]), ({"n": 1}, {"k": "v"}, True))
        message.ack()
        simple.put({"n": 2})
        simple.get(timeout=PATIENCE).reject()
        self.drained("plain")
        until("it is a dead letter", lambda: self.status("plain")["dead"] == 1)
        self.assertRaises(queue.Empty, simple.get_nowait)

    def test_a_declaration_returns_the_count(self):
        connection = self.connect()
        for n in range(3):
            connection.SimpleQueue("counted").put(n)
        channel = connection.default_channel
        self.assertEqual(channel.queue_declare("counted", passive=True).message_count, 3)
        self.assertEqual(channel.queue_declare("counted", durable=True, auto_delete=False).message_count, 3)
        self.assertEqual(kombu.Queue("counted")(channel).queue_declare().message_count, 3)
        self.assertEqual([channel.queue_declare(name).message_count for name in ("unknown", "x" * 60, None)], [0, 0, 0])

    def test_closing_returns_what_is_not_acked_and_expiration_is_a_ttl(self):
        with kombu.Connection(self.app.conf.broker_url) as connection:
            simple = connection.SimpleQueue("brief")
            simple.put("gone", expiration=0.001)
            until("it expires", lambda: not simple.qsize())
            simple.put("kept")
            self.assertEqual(simple.get(timeout=PATIENCE).payload, "kept")
        connection = self.connect()
        self.assertEqual(connection.SimpleQueue("brief").get(timeout=PATIENCE).payload, "kept")
        self.assertRaises(socket.timeout, connection.drain_events, timeout=0.1)
