"""The migration and the system checks."""

import re
import subprocess
import sys

from harness import NO_AGENT, PATIENCE, Case, manage, sql, undone
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.core.management import call_command
from django.test import override_settings

from fairlead_client.django_outbox.table import Table, table_for

SHAPE = """select column_name, data_type, is_nullable, column_default from information_schema.columns where table_name = '{0}'
    union all select regexp_replace(indexdef, 'INDEX .* USING', ''), '', '', '' from pg_indexes where tablename = '{0}' order by 1"""


def tasks(**options):
    return {"default": {"BACKEND": "fairlead_client.django.Backend", "OPTIONS": options}}


def migrate_again():
    call_command("migrate", "fairlead_outbox", "zero", verbosity=0)
    call_command("migrate", verbosity=0)


def findings():
    """Return what check --deploy says about the table. The agent has no relay of its own."""
    found = checks.run_checks(tags=["fairlead"], include_deployment_checks=True)
    return sorted({f"{one.id} {one.msg}" for one in found if one.id != "fairlead.W008"})


class TestTable(Case):
    def test_the_migration_makes_the_documented_table_and_accepts_it(self):
        self.assertEqual(sql(SHAPE.format("outbox")), sql(SHAPE.format("documented")))
        call_command("migrate", database="other", verbosity=0)
        with undone():
            sql("drop table outbox")
            self.assertEqual(findings(), ["fairlead.W006 The table public.outbox is missing."])
            sql("alter table documented rename to outbox; insert into outbox (queue, tenant, payload) values ('mail', '', '{}')")
            migrate_again()
            self.assertEqual((findings(), sql("select count(*) from outbox")), ([], [(1,)]))

    def test_the_migration_names_another_table(self):
        with undone():
            sql("drop table outbox; create table outbox (id uuid, queue text, subject text)")
            problem = "public.outbox is not Fairlead's, because it lacks the columns due timestamp with time zone, tenant text"
            self.assertRaisesRegex(ImproperlyConfigured, problem, migrate_again)
            self.assertRegex(*findings(), problem)
            sql('create schema "Fair lead"')
            with override_settings(FAIRLEAD_OUTBOX_SCHEMA="Fair lead"):
                migrate_again()
            self.assertEqual(sql('select count(*) from "Fair lead".outbox'), [(0,)])

    def test_the_migration_names_a_table_that_a_relay_would_find_first(self):
        with undone():
            sql("create schema app; create table app.outbox (like documented); set local search_path to acme")
            self.assertRaisesRegex(ImproperlyConfigured, "would read app.outbox", Table("default").create)
            self.assertEqual(sql("show search_path"), [("acme",)])

    def test_a_row_that_waits_is_reported(self):
        with undone():
            sql("insert into outbox (due, queue, tenant, payload) values (now() - interval '1 hour', 'mail', '', '{}')")
            self.assertRegex(findings()[0], r"fairlead.W007 A row of public.outbox has waited for 36\d\d seconds")

    def test_each_framework_checks_the_relay_only_with_the_option(self):
        for settings, want in (
            ({"CELERY_BROKER_TRANSPORT_OPTIONS": {}}, ["W008"]),
            ({"TASKS": tasks()}, ["W008"]),
            ({"TASKS": {}, "socket": NO_AGENT}, ["W002"]),
            ({"TASKS": tasks(), "CELERY_BROKER_TRANSPORT_OPTIONS": {}}, []),
        ):
            with self.subTest(settings):
                code, output = manage("check", "--deploy", "--tag", "fairlead", **settings)
                self.assertEqual((code, re.findall(r"fairlead\.(W00[2678])", output)), (0, want), output)

    def test_another_database_is_an_error_at_the_start(self):
        for settings in ({"TASKS": tasks(outbox="other")}, {"CELERY_BROKER_TRANSPORT_OPTIONS": {"outbox": "other"}}):
            with self.subTest(settings):
                code, output = manage("check", **settings)
                self.assertEqual(code, 1)
                self.assertRegex(output, r"fairlead.E001.*\['outbox'\]: the outbox needs PostgreSQL, but DATABASES\['other'\] is sqlite")
        self.assertRaisesRegex(ValueError, "DATABASES has no 'missing'", table_for, "missing")
        with override_settings(FAIRLEAD_OUTBOX_SCHEMA=""):
            self.assertRaisesRegex(ValueError, "FAIRLEAD_OUTBOX_SCHEMA is ''", table_for, True)

    def test_a_project_without_the_app_gets_no_migration(self):
        self.assertEqual(manage("showmigrations", INSTALLED_APPS=["fairlead_client.django"], TASKS=tasks()), (0, ""))

    def test_the_app_loads_beside_a_celery_module_without_a_spec(self):
        script = "import celery, django; celery.__spec__ = None; django.setup()"  # as in Celery 5.2
        self.assertEqual(subprocess.run([sys.executable, "-c", script], timeout=PATIENCE).returncode, 0)
