package dbtest

import (
	"context"
	"database/sql"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// relayOneRow is the Go relay from the manual of 1.1.0, which apps have copied. It calls locked while it holds the row.
func relayOneRow(ctx context.Context, db *sql.DB, to *client.Client, locked func()) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	var id, queue, line string
	if err := tx.QueryRowContext(ctx, `select id, queue,
		jsonb_build_object('key', tenant, 'id', id, 'content_type', 'application/json', 'data', payload::text) || options
		from outbox where due <= now() order by due limit 1 for update skip locked`).Scan(&id, &queue, &line); err != nil {
		return err
	}
	locked()
	finish := "delete from outbox where id = $1"
	if to.PublishBatch(ctx, queue, strings.NewReader(line+"\n"), func(l client.BatchLine) error {
		if l.Result.Error != nil {
			return l.Result.Error
		}
		return nil
	}) != nil {
		finish = "update outbox set due = now() + interval '10 s' where id = $1"
	}
	if _, err := tx.ExecContext(ctx, finish, id); err != nil {
		return err
	}
	return tx.Commit()
}

// fileOfThePage returns a file that the manual's page on transactions tells its reader to save.
func fileOfThePage(t *testing.T, name string) string {
	page, err := os.ReadFile(filepath.Join(repository, "docs/transactions.md"))
	check(t, err)
	_, block, found := strings.Cut(string(page), "<!-- doc: file "+name+" -->\n")
	if !found {
		t.Fatalf("the page has no file %s", name)
	}
	_, block, _ = strings.Cut(block, "\n")
	text, _, _ := strings.Cut(block, "```")
	return text
}

func TestThePageShowsTheTableOfThePackage(t *testing.T) {
	expect.Equal(t, "outbox.sql", fileOfThePage(t, "outbox.sql"), outbox.PostgresSchema)
}

func TestTheOlderGoRelayWorksBesideThisOne(t *testing.T) {
	t.Parallel()
	d, a, written := newDatabase(t, outbox.Postgres), startAgent(t, fullQueue, "name: reports"), ledger{}
	d.commit(outbox.NewJob("mail", everyOption()))
	d.commit(written.next(3, "reports", "acme")...)
	check(t, relayOneRow(t.Context(), d.DB, a.Client, func() {
		expect.Equal(t, "the rows that the older relay does not hold", d.relayOnce(a.Client), 3)
	}))
	expect.Equal(t, "the jobs", numbers(t, a.jobs("reports")), written.want)
	d.awaitRows(0)
	expectEveryOption(t, a, "17")
}

func TestTheCopiedPythonRelayPublishesOnlyPlainRows(t *testing.T) {
	t.Parallel()
	python := ""
	for _, candidate := range []string{"/usr/bin/python3", "python3"} {
		if exec.Command(candidate, "-c", "import psycopg2").Run() == nil {
			python = candidate
		}
	}
	if python == "" {
		skipUnlessCI(t, "no Python has psycopg2: run .ci/hosts")
	}
	d, a := newDatabase(t, outbox.Postgres), startAgent(t, fullQueue, "name: reports")
	d.commit(outbox.NewJob("mail", everyOption()),
		outbox.NewJob("reports", client.Message{Data: []byte("1"), ID: "x", Replace: "true", Delay: time.Hour, Cost: client.ZeroCost}),
		outbox.NewJob("reports", client.Message{Data: []byte("2"), At: time.Now().Add(time.Hour)}))
	writeAdapterRows(t, d, a)
	cmd := exec.Command(python, "-B", "testdata/copied_relay.py")
	cmd.Env = append(os.Environ(), "PYTHONPATH="+repository+"/clients/python", "DATABASE_URL="+d.source, "FAIRLEAD_SOCKET=unix://"+a.Socket())
	testbinary.Start(t, "relay.py", cmd)
	d.awaitRows(3)
	expect.Equal(t, "the rows that it has left", d.text("select count(*) from outbox where options ? 'data_base64'"), "3")
	expect.Equal(t, "the jobs of mail", len(a.jobs("mail")), 1)
	expectEveryOption(t, a, "17")
	expect.Equal(t, "the delayed jobs", states(a.jobs("reports")), []api.JobState{api.JobDelayed, api.JobDelayed})
}

func TestTheCopiedGoRelayLeavesAClientsRow(t *testing.T) {
	t.Parallel()
	d, a := newDatabase(t, outbox.Postgres), startAgent(t)
	writeAdapterRows(t, d, a)
	for range 3 {
		check(t, relayOneRow(t.Context(), d.DB, a.Client, func() {}))
	}
	expect.Equal(t, "rows and jobs", []int{int(d.stats().Rows), len(a.jobs("mail"))}, []int{3, 0})
}

func states(jobs []api.Job) (states []api.JobState) {
	for _, job := range jobs {
		states = append(states, job.State)
	}
	return states
}

func TestRowsOfOtherProgramsAreRelayed(t *testing.T) {
	t.Parallel()
	d, a := newDatabase(t, outbox.Postgres), startAgent(t)
	d.exec(`insert into outbox (queue, tenant, payload, options) values
		('mail', 'acme', '"text"', '{"id": null, "key": null, "kind": "email"}'),
		('mail', 'acme', 'null', '{"id": "", "key": "globex", "delay": 0}'),
		('reports', 'acme', '{}', '{"id": 17, "delay": 3600.5, "ttl": 7200, "timeout": 30, "replace": 60}');
		insert into outbox (due, queue, tenant, payload) values (now() + interval '1 hour', 'mail', 'postponed', '{}')`)
	id := func(payload string) string { return d.text("select id from outbox where payload = '" + payload + "'") }
	want := [][]string{{id(`"text"`), "acme", "email", `"text"`, api.TypeJSON}, {id("null"), "globex", "", "null", api.TypeJSON}}
	expect.Equal(t, "published rows", d.relayOnce(a.Client), 3)
	var got [][]string
	for _, job := range a.jobs("mail") {
		got = append(got, []string{job.ID, job.Key, job.Kind, string(job.Payload()), job.ContentType})
	}
	expect.Equal(t, "the jobs", got, want)
	expect.Equal(t, "the job with seconds", states(a.jobs("reports")), []api.JobState{api.JobDelayed})
	expect.Equal(t, "the stats of a row that is not due", d.stats(), outbox.Stats{Rows: 1})
}

// writeAdapterRows makes the Python adapter write a row without marks, one with a scaled priority, and one with an optional plan.
func writeAdapterRows(t *testing.T, d *database, a *agent) {
	t.Helper()
	const script = `import json
from fairlead_client.adapter.queues import Queues
def row(id, priority=0, plan=""):
    return Queues(None, "").row("mail", b"\0\xff", key="acme", kind="k", id=id, priority=priority, scale="nearest", plan=plan, plan_inherited=bool(plan))
print(json.dumps([row("plain"), row("scaled", priority=9), row("inherited", plan="gold")]))`
	rows, err := clientCommand(t, a, "python3", "-c", script).Output()
	check(t, err)
	d.exec(`insert into outbox (queue, tenant, payload, options)
		select r->>0, r->>1, (r->>2)::jsonb, (r->>3)::jsonb from json_array_elements($1::text::json) as r`, string(rows))
}
