"""The option plan, and set_plan."""

import json

from harness import QUEUE, Case, backend
from django.core.exceptions import ImproperlyConfigured
from django.test import override_settings
from shop import tasks

from fairlead_client import FairleadError, jobs, set_plan
from fairlead_client.connection import shared

PLANNED = QUEUE + ", plans: {default: {in_flight: 1}, premium: {in_flight: 2}}"


def plan_of(name, args, kwargs):
    return kwargs.get("plan")


class TestPlans(Case):
    def setUp(self):
        super().setUp()
        self.enterContext(override_settings(TASKS=backend(tenant="shop.tenant_of", plan="test_plans.plan_of")))

    def plan(self, key, queue="default"):
        return json.loads(shared(f"{self.folder}/admin.sock").call("GET", f"/v1/queues/{queue}/keys/{key}/plan"))["plan"]

    def test_the_callable_picks_the_plan(self):
        self.agent(default=PLANNED)
        for account, plan in (("acme", "premium"), ("globex", None)):
            for _ in range(3):
                tasks.gated.enqueue(account, account=account, plan=plan)
        self.worker("--concurrency", "6")
        self.until(lambda: len(self.notes()) >= 3, "three tasks run")
        self.assertEqual(sorted(self.notes()), ["acme", "acme", "globex"])
        self.assertEqual((self.plan("acme"), self.plan("globex")), ("premium", "default"))

    def test_children_of_the_same_tenant_inherit_it_where_it_is_defined(self):
        self.agent(default=PLANNED)
        self.worker("--queue", "default")
        children = self.finished(tasks.family.enqueue(account="acme", plan="premium"))
        same, elsewhere, foreign = map(tasks.echo.get_result, children.return_value)
        for child in (same, foreign):
            self.finished(child)
        outputs = {found.id: found.output for found in jobs("default")}  # an output repeats the task's payload
        self.assertEqual([json.dumps(outputs[child.id]).count('"plan": "premium"') for child in (same, foreign)], [1, 0])
        self.assertEqual([found.id for found in jobs("shop-mail")], [elsewhere.id])

    def test_a_bad_answer_enqueues_nothing(self):
        self.agent(default=PLANNED)
        self.assertRaisesRegex(TypeError, "the plan callable returned for shop.tasks.echo", tasks.echo.enqueue, account="acme", plan=3)
        self.assertRaisesRegex(FairleadError, "gold", tasks.echo.enqueue, account="acme", plan="gold")
        self.assertEqual(list(jobs("default")), [])
        with override_settings(TASKS=backend(plan=lambda name: None)):
            self.assertRaisesRegex(ImproperlyConfigured, r"'plan'.*plan_of\(name, args, kwargs\)", tasks.echo.enqueue)

    def test_set_plan_for_one_queue_or_all(self):
        self.agent(default=PLANNED, mail=PLANNED)
        admin = f"{self.folder}/admin.sock"
        self.assertEqual(set_plan("acme", "premium", queue="default", socket=admin), ["default"])
        self.assertEqual((self.plan("acme"), self.plan("acme", "shop-mail")), ("premium", "default"))
        self.assertEqual(set_plan("acme", "premium", socket=admin), ["default", "shop-mail"])
        self.assertEqual(self.plan("acme", "shop-mail"), "premium")
        self.assertEqual(set_plan("acme", None, socket=admin), ["default", "shop-mail"])
        self.assertEqual((self.plan("acme"), self.plan("acme", "shop-mail")), ("default", "default"))
        self.assertRaisesRegex(FairleadError, "gold", set_plan, "acme", "gold", socket=admin)
