"""Mistakes get an error that names the cure, and lose no task."""

import unittest

import fairlead_client
import shop
from celery.exceptions import ImproperlyConfigured
from kombu.exceptions import OperationalError
from world import CELERY, PATIENCE, World

TRANSPORT = "fairlead_client.celery:Transport"


class Deploys(World):
    queues = {"celery": {"unknown_kind_grace": "1h30m"}, "brief": {"unknown_kind_grace": "500ms"}}

    def test_an_unknown_task_stays_pending_during_the_grace(self):
        old = self.worker("-P solo -Q celery,brief")
        result = self.app.send_task("added")
        old.says("waits for a worker that knows its task")
        late = self.app.send_task("added", queue="brief")
        self.assertRegex(self.last_error(self.ended(late, "brief")), "NotRegistered.*'added'")
        old.stop()
        self.assertEqual((result.state, late.state), ("PENDING", "FAILURE"))
        self.worker("-P solo", new_task="added")
        self.assertEqual(result.get(PATIENCE), "deployed")
        self.assertEqual((self.ended(result).attempt, self.status()["kinds"][0]["kind"]), (1, "added"))


class Errors(World):
    queues = {"celery": {}, "tiny": {"limits": {"max_messages": 1}}, "unfair": {"fair_share": False}, "single": {"single_active_consumer": True}}
    capsules = [{"name": "both", "queues": ["unfair", "celery"]}]

    def test_a_publisher_is_told(self):
        self.send("early", "fills it", {"queue": "tiny"})
        for settings, options, error, text in [
            ({"broker_url": f"fairlead://{self.folder}/none.sock"}, {}, OperationalError, "no agent answers on .*none.sock.*fairlead run --dev"),
            ({}, {"queue": "no.such"}, OperationalError, r"no queue for 'no\.such': add no-such to the queues.*queue_names.*no-such, preset: recommended"),
            ({}, {"queue": "tiny"}, OperationalError, "queue_full"),
            ({}, {"priority": "high"}, ValueError, "priority is 'high': use a whole number"),
            ({"broker_url": "fairlead://localhost:6379/0"}, {}, ImproperlyConfigured, "write fairlead:// or fairlead:///path"),
            ({"broker_transport_options": {"priority_order": "up"}}, {}, ImproperlyConfigured, "'redis'.*'rabbitmq'"),
            ({"broker_transport_options": {"queue_names": {"a": "b.c"}}}, {}, ImproperlyConfigured, "queue_names.*A-Z"),
            ({"fairlead_tenant": "shop.nothing"}, {}, ImproperlyConfigured, "fairlead_tenant.*cannot be imported"),
            ({"fairlead_tenant": 7}, {}, ImproperlyConfigured, r"fairlead_tenant is 7: use a function of \(name, args, kwargs\)"),
            ({"fairlead_tenant": lambda *_: {"a": 1}}, {}, TypeError, "callable returned for add.*use a key"),
            ({"fairlead_tenant": lambda name, args, kwargs: kwargs["account"]}, {}, KeyError, "account"),
            ({"result_backend": "rpc://"}, {}, ImproperlyConfigured, "rpc://.*set result_backend"),
            ({"result_backend": f"fairlead://{self.socket}"}, {}, ImproperlyConfigured, "result_backend.*CELERY_RESULT_BACKEND.*Redis or a database"),
        ]:
            with self.subTest(text), self.assertRaisesRegex(error, text):
                shop.make(self.config(**settings)).send_task("add", [1, 2], **options)
        self.assertEqual(self.status()["waiting"], 0)

    def test_a_worker_does_not_start_with_a_mistake(self):
        for flags, settings, text in [
            (["-Q", "celery,no.such,other"], {}, "add no-such, other to the queues"),
            ([], {"result_backend": "rpc://"}, "set result_backend to Redis or a database"),
        ]:
            worker = self.celery("worker", "-P", "solo", "--without-mingle", *flags, **settings)
            self.assertEqual(worker.wait(), 1)
            self.assertIn(text, worker.said())
            self.assertNotIn("Traceback", worker.said())

    def test_a_worker_names_a_result_backend_that_copies_the_broker(self):
        worker = self.celery("worker", "-P", "solo", "--without-mingle", result_backend="fairlead://")
        self.assertEqual(worker.wait(), 1)
        self.assertIn("result_backend is fairlead://, but Fairlead stores no Celery results", worker.said())

    def test_a_worker_waits_for_its_agent(self):
        result = self.send("early", "waits")
        self.agent.stop()
        self.celery("worker", "-P", "solo", "--without-mingle").says("Start one (fairlead run --dev)")
        self.start_agent()
        self.assertEqual(result.get(PATIENCE), "waits")
        self.drained()

    def test_warnings_and_what_a_worker_cannot_run(self):
        worker = self.worker("-P solo -Q celery,unfair", task_annotations={"add": {"rate_limit": "10/s"}})
        self.assertRegex(worker.said(), r"rate_limit occupies a slot.*\(add\).*limits.rate or a plan's rate")
        self.assertIn("queue unfair serves tenants in order of arrival: set fair_share: true", worker.said())
        fairlead_client.publish("celery", "{}", id="foreign", socket=self.socket)
        for task, text in [
            ("foreign", "not a Celery or kombu message"),
            (self.app.send_task("unheard.of"), "NotRegistered.*'unheard.of'"),
            (self.app.send_task("add", [1, 2], serializer="pickle"), "ContentDisallowed"),
        ]:
            self.assertRegex(self.last_error(self.ended(task)), text)
        self.assertEqual([self.app.send_task("add", [n, 1]).get(PATIENCE) for n in range(3)], [1, 2, 3])

    def test_a_worker_warns_of_settings_that_have_no_effect(self):
        options = {"global_keyprefix": "staging:", "visibility_timeout": 60, "max_retries": 3, "queue_order_strategy": "random"}
        queues = {"celery": {"queue_arguments": {"x-message-ttl": 1000}}}
        said = self.worker("-P solo", broker_transport_options=options, task_queues=queues, task_queue_max_priority=9).said()
        self.assertIn("broker_transport_options have no effect on Fairlead: global_keyprefix, visibility_timeout\n", said)
        self.assertRegex(said, "global_keyprefix does not separate apps.*queue_names")
        self.assertRegex(said, "queue_order_strategy'] is 'random'.*take turns")
        self.assertRegex(said, "arguments of queue celery have no effect on Fairlead: x-message-ttl\\.")
        self.assertRegex(said, "queue celery has x-max-priority.*priority_order")
        for queues, text in [("celery,single", "queue single has a single active consumer.*order: strict"), ("celery,unfair", "capsule both")]:
            said = self.worker(f"-P solo -Q {queues}", broker_transport_options={"queue_order_strategy": "priority"}).said()
            self.assertRegex(said, f"queue_order_strategy is ignored: {text}")
            self.assertNotIn("no effect", said)

    def test_a_transport_in_the_settings_needs_no_import(self):
        self.assert_holds_jobs(("prefork", "gevent"), broker_transport=TRANSPORT)

    @unittest.skipIf(CELERY >= (5, 7), "kombu refuses an import path in a URL")
    def test_the_long_url_needs_no_import(self):
        self.assert_holds_jobs(("gevent",), broker_url=f"{TRANSPORT}+fairlead://{self.socket}")

    def assert_holds_jobs(self, pools, **settings):
        for pool in pools:
            worker = self.worker(f"-P {pool} -c 1", **settings)
            gate = f"{self.id()}.{pool}"
            result = self.send("early", pool, gate=gate)
            self.starts(1, pool)
            self.app.control.ping(limit=1, timeout=PATIENCE)  # the loop has acked what it would
            self.assertEqual(self.jobs(result)[0].state, "running")
            self.open(gate)
            self.drained()
            worker.kill()
