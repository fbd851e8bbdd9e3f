package dbtest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

func TestTwoRelaysKeepEachTenantsOrder(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		a, written := startAgent(t), ledger{}
		d.commit(written.next(2500, "mail", "acme", "globex", "")...)
		startRelay(t, d.box(a.Client), d.DB)
		startRelay(t, d.box(a.Client), d.open(d.driver, d.source))
		for i := range 200 {
			d.commit(append(written.next(1+i%7, "mail", "acme", ""), written.next(i%3, "reports", "acme")...)...)
		}
		d.awaitRows(0)
		expect.Equal(t, "the jobs", numbers(t, a.jobs("mail"), a.jobs("reports")), written.want)
	})
}

func TestATransactionThatCommitsLateIsNotMissed(t *testing.T) {
	t.Parallel()
	d, a, written := newDatabase(t, outbox.Postgres), startAgent(t), ledger{}
	late := d.begin(written.next(1, "mail", "acme")...)
	d.commit(written.next(1, "mail", "globex")...)
	startRelay(t, d.box(a.Client), d.DB)
	d.awaitRows(0)
	expect.Equal(t, "the jobs before the commit", numbers(t, a.jobs("mail")), map[string][]int{"mail/globex": {2}})
	check(t, late.Commit())
	d.commit(written.next(1, "mail", "acme")...)
	d.awaitRows(0)
	expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), written.want)
}

func TestOneRelayWorksAtATimeAndTheAppCanWrite(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		a, written := startAgent(t), ledger{}
		d.commit(written.next(1, "mail", "acme")...)
		first := new(probe)
		await, resume := first.pauseAt(t, stepRequest)
		first.startRelay(d, a)
		await()
		if d.dialect == outbox.SQLite {
			expect.Equal(t, "the relay's open transactions", first.transactions.Load(), 0)
			taken := d.text("select renewed from outbox_lease")
			eventually(t, "the lease is renewed", func() bool { return d.text("select renewed from outbox_lease") != taken })
		}
		d.commit(written.next(1, "mail", "acme")...)

		var steps atomic.Int32
		second := &probe{step: func(string) { steps.Add(1) }}
		stop := second.startRelay(d, a)
		eventually(t, "the second relay has tried several times", func() bool { return steps.Load() >= 8 })
		stop()
		expect.Equal(t, "the requests of the second relay", second.linesByRequest(), nil)
		resume()
		d.awaitRows(0)
		expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), written.want)
	})
}

func TestARelaysTransactionSetsItsOwnTimeoutAndIsolation(t *testing.T) {
	t.Parallel()
	d, a := newDatabase(t, outbox.Postgres, "--default_transaction_isolation=serializable"), startAgent(t)
	d.exec(`create table settings (value text);
		create function record() returns trigger language plpgsql as $$ begin
			insert into settings values (current_setting('idle_in_transaction_session_timeout') || ', ' || current_setting('transaction_isolation'));
			return null;
		end $$;
		create trigger record after delete on outbox execute function record()`)
	d.commit(new(ledger).next(1, "mail", "acme")...)
	d.relayOnce(a.Client)
	expect.Equal(t, "the settings of the relay's transaction", d.text("select value from settings"), "30s, read committed")
}

func TestARelayDoesNotSendWhatAnotherPublishedBeforeItTookTheLease(t *testing.T) {
	t.Parallel()
	d, a := newDatabase(t, outbox.SQLite), startAgent(t)
	d.commit(new(ledger).next(1, "mail", "acme")...)
	late := new(probe)
	await, resume := late.pauseAt(t, "insert into outbox_lease")
	late.startRelay(d, a)
	await()
	d.relayOnce(a.Client)
	d.commit(new(ledger).next(2, "mail", "acme")...)
	resume()
	d.awaitRows(0)
	expect.Equal(t, "the lines of each request", late.linesByRequest(), []int{2})
}

func TestARelayNeedsOneConnectionAndLeavesNothingInIt(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		a, written := startAgent(t), ledger{}
		d.SetMaxOpenConns(1)
		session := "select count(*) from outbox_lease"
		if d.dialect == outbox.Postgres {
			session = `select concat_ws(' ', pg_backend_pid(), (select count(*) from pg_locks where locktype = 'advisory'),
				string_agg(name || '=' || setting, ' ' order by name)) from pg_settings`
		}
		before := d.text(session)
		d.commit(written.next(1, "mail", "acme")...)
		d.relayOnce(a.Client)
		expect.Equal(t, "the session", d.text(session), before)

		startRelay(t, d.box(a.Client), d.DB)
		for range 3 {
			d.commit(written.next(1, "mail", "acme")...)
			d.awaitRows(0)
		}
		expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), written.want)
	})
}

// flood writes count rows for the queue mail, numbered from 1. tenant is an SQL expression, which can use that number n.
func (d *database) flood(count int, tenant string) {
	due, dueValue := "", ""
	if d.dialect == outbox.Postgres {
		due, dueValue = ", due", ", now() - interval '1 minute' + n * interval '1 microsecond'"
	}
	payload := map[outbox.Dialect]string{outbox.Postgres: "jsonb_build_object", outbox.SQLite: "json_object"}[d.dialect]
	d.exec(fmt.Sprintf(`with recursive numbers (n) as (select 1 union all select n + 1 from numbers where n < %d)
		insert into outbox (queue, tenant, payload%s) select 'mail', %s, %s('n', n)%s from numbers`, count, due, tenant, payload, dueValue))
}

const sharedQueue = "name: mail, fair_share: {storage: true}, limits: {max_messages: 1000}"

// fillShare publishes jobs of the tenant "loud" until the queue refuses them for its share.
func fillShare(tb testing.TB, a *agent) {
	_, err := a.Publish(tb.Context(), "mail", client.Message{Key: "other", Data: []byte("{}")})
	check(tb, err)
	eventually(tb, "the tenant is at its share", func() (refused bool) {
		check(tb, a.PublishBatch(tb.Context(), "mail", strings.NewReader(strings.Repeat(`{"key":"loud","data":"{}"}`+"\n", 50)), func(l client.BatchLine) error {
			refused = l.Result.Error != nil && l.Result.Error.Reason == api.ReasonShare
			return nil
		}))
		return refused
	})
}

func TestATenantAtItsShareDelaysNobodyElse(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		a, written := startAgent(t, sharedQueue), ledger{}
		fillShare(t, a)
		d.flood(100_000, "case n when 500 then 'among' else 'loud' end")
		d.commit(written.next(3, "mail", "quiet")...)
		p := new(probe)
		_, err := d.box(p.agent(a.Socket())).RelayOnce(t.Context(), d.DB)
		expectCode(t, err, api.CodeQueueFull)
		expect.Equal(t, "the lines of each request", p.linesByRequest(), []int{64, 1, 3})

		var log testbinary.Output
		startRelay(t, outbox.Outbox{Dialect: d.dialect, Client: a.Client, Logger: loggerTo(&log)}, d.DB)
		eventually(t, "the tenant is logged", func() bool { return strings.Contains(log.String(), `key=loud error="queue_full`) })
		d.commit(written.next(3, "mail", "quiet")...)
		eventually(t, "the quiet tenant has no row", func() bool { return d.text("select count(*) from outbox where tenant = 'quiet'") == "0" })
		expect.Equal(t, "the quiet tenant's jobs", numbers(t, a.jobs("mail"))["mail/quiet"], written.want["mail/quiet"])
	})
}

func TestAFullQueueWithAKeyForEachUserLosesNothingAndRecovers(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		a, written := startAgent(t, "name: mail, limits: {max_messages: 100}", "name: reports"), ledger{}
		d.flood(2500, "'user-' || n")
		d.commit(written.next(1, "reports", "acme")...)
		p := new(probe)
		_, err := d.box(p.agent(a.Socket())).RelayOnce(t.Context(), d.DB)
		expectCode(t, err, api.CodeQueueFull)
		expect.Equal(t, "the lines of each request", p.linesByRequest(), []int{64, 256, 1})
		expect.Equal(t, "rows", d.stats().Rows, 2400)
		startRelay(t, d.box(a.Client), d.DB)
		expect.Equal(t, "the jobs of the other queue", numbers(t, a.jobs("reports")), written.want)

		a.process.Signal(syscall.SIGTERM)
		<-a.process.Done()
		a.start("name: mail, limits: {max_messages: 5000}", "name: reports")
		d.awaitRows(0)
		want := map[string][]int{}
		for n := 1; n <= 2500; n++ {
			want["mail/user-"+strconv.Itoa(n)] = []int{n}
		}
		expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), want)
	})
}

func TestARowThatCannotBePublishedIsKeptReportedAndBlocksNothing(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		a, written := startAgent(t, "name: mail, limits: {max_payload: 1KiB}"), ledger{}
		expect.Equal(t, "the stats of an empty table", d.stats(), outbox.Stats{})
		d.commit(new(ledger).next(1500, "missing", "acme")...)
		d.commit(outbox.NewJob("mail", client.Message{Key: "acme", Data: []byte("{}"), Priority: "9"}))
		d.commit(written.next(1, "mail", "acme")...)
		d.commit((&ledger{padding: 2000}).next(1, "mail", "acme")...)
		d.exec(`insert into outbox (queue, tenant, payload, options) values
			('mail', 'acme', '{}', '{"typo": 1}'), ('mail', 'acme', '{}', '[]'), ('a/b', 'acme', '{}', '{}'), ('', 'acme', '{}', '{}')`)
		const bad = 1506
		column := "created"
		if d.dialect == outbox.Postgres {
			column = "due"
			d.exec("update outbox set due = due - interval '1 hour'")
		} else {
			d.exec("update outbox set created = datetime(created, '-1 hour')")
		}
		oldest := d.text("select min(" + column + ") from outbox")

		var log testbinary.Output
		startRelay(t, outbox.Outbox{Dialect: d.dialect, Client: a.Client, Logger: loggerTo(&log)}, d.DB)
		d.commit(written.next(1500, "mail", "acme")...)
		d.awaitRows(bad)
		expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), written.want)
		typo := d.text("select id from outbox where options->>'typo' is not null")
		for _, cause := range []string{"unknown_queue", "priority_out_of_range", "payload_too_large", "not a JSON object", "id=" + typo, "queue=a/b", `queue=""`} {
			eventually(t, "the log has "+cause, func() bool { return strings.Contains(log.String(), cause) })
		}
		expect.Equal(t, "the time of the oldest row", d.text("select min("+column+") from outbox"), oldest)
		expect.Equal(t, "its age", d.stats().OldestAge.Truncate(time.Hour), time.Hour)
	})
}

func TestABatchIsLimitedInBytes(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		a, written := startAgent(t), ledger{padding: 3 << 20}
		d.commit(written.next(4, "mail", "acme")...)
		written.padding = 0
		d.commit(written.next(2, "mail", "acme")...)
		p := new(probe)
		expect.Equal(t, "published rows", d.relayOnce(p.agent(a.Socket())), 6)
		expect.Equal(t, "the lines of each request", p.linesByRequest(), []int{3, 3})
		expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), written.want)
	})
}

func TestADelayedRowThatIsPublishedAgainAfterItsTimeIsOneJob(t *testing.T) {
	t.Parallel()
	d, a := newDatabase(t, outbox.SQLite), startAgent(t)
	d.commit(
		outbox.NewJob("mail", client.Message{Data: []byte("1"), At: time.Now().Add(time.Hour)}),
		outbox.NewJob("reports", client.Message{Data: []byte("2"), Delay: 50 * time.Millisecond}))
	d.exec("create table undeleted as select * from outbox")
	d.relayOnce(a.Client)
	eventually(t, "the delay has ended", func() bool {
		return slices.ContainsFunc(a.jobs("reports"), func(j api.Job) bool { return j.State == api.JobWaiting })
	})
	// The rows are back, as after a kill, and the time of the first one has passed.
	d.exec(`insert into outbox select * from undeleted; update outbox set options = '{"at": "2020-01-02T03:04:05Z"}' where queue = 'mail'`)
	expect.Equal(t, "published rows", d.relayOnce(a.Client), 2)
	for _, queue := range []string{"mail", "reports"} {
		if jobs := a.jobs(queue); len(jobs) != 1 {
			text, _ := json.Marshal(jobs)
			t.Errorf("queue %s has the jobs %s, want one", queue, text)
		}
	}
}

func TestARelayWithNothingToDoRollsNothingBack(t *testing.T) {
	t.Parallel()
	d, a := newDatabase(t, outbox.Postgres), startAgent(t)
	d.commit(new(ledger).next(1, "mail", "acme")...)
	// First another kind of relay has the only row, and then this relay is second in line.
	for _, lock := range []string{"select from outbox for update", "select pg_advisory_xact_lock(1179402050, 'outbox'::regclass::oid::int)"} {
		tx := d.begin()
		_, err := tx.Exec(lock)
		check(t, err)
		var begun, committed atomic.Int32
		p := &probe{step: func(name string) {
			if counter := map[string]*atomic.Int32{"begin": &begun, stepCommitted: &committed}[name]; counter != nil {
				counter.Add(1)
			}
		}}
		stop := p.startRelay(d, a)
		eventually(t, "the relay has begun its fourth transaction", func() bool { return begun.Load() >= 4 })
		expect.Equal(t, "whether it has committed the first three", committed.Load() >= 3, true)
		stop()
		check(t, tx.Commit())
	}
}

func TestARepeatedRowIsOneJobWhateverItsDedup(t *testing.T) {
	t.Parallel()
	d, a := newDatabase(t, outbox.Postgres), startAgent(t)
	for range 2 {
		d.exec(`insert into outbox (id, queue, tenant, payload, options) values
			('00000000-0000-0000-0000-000000000001', 'mail', 'acme', '1', '{"id": "task", "dedup": "none"}'),
			('00000000-0000-0000-0000-000000000002', 'mail', 'acme', '2', '{"id": "task", "dedup": "none", "headers": {"region": "eu"}}'),
			(default, 'mail', 'acme', '3', '{"id": "task", "dedup": "window", "headers": {"x-fairlead-once": "a"}}'),
			(default, 'mail', 'acme', '4', '{"id": "task", "dedup": "window", "headers": {"x-fairlead-once": "b"}}')`)
		d.relayOnce(a.Client)
	}
	var got []string
	for _, job := range a.jobs("mail") {
		got = append(got, fmt.Sprint(string(job.Payload()), job.Headers))
	}
	expect.Equal(t, "the jobs", got, []string{"1map[]", "2map[region:eu]", "3map[]", "4map[]"})
}

// Each read passes over the rows that were refused before, so the number of reads must grow far more slowly than theirs.
func TestAGoodRowBehindManyRefusedOnesTakesFewReads(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		const refused = 20_000
		a, written, p := startAgent(t), ledger{}, new(probe)
		d.flood(refused, "'acme'")
		d.exec(`update outbox set options = '[]'`)
		d.commit(written.next(1500, "mail", "acme")...)
		batches, db := 0, p.database(d.driver, d.source)
		defer db.Close()
		p.step = func(name string) {
			if name == stepCommitted {
				batches++
			}
		}
		published, _ := d.box(p.agent(a.Socket())).RelayOnce(t.Context(), db) // the error names refused rows
		expect.Equal(t, "published rows", published, 1500)
		expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), written.want)
		expect.Equal(t, "the lines of the longest request", slices.Max(p.linesByRequest()) <= 1000, true)
		if batches > 7 {
			t.Errorf("the relay read %d batches, want at most 7", batches)
		}
	})
}
