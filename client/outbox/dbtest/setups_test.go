package dbtest

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// These tests run the agent's relay in the set-ups that apps and providers have.

const insertRow = "insert into outbox (queue, tenant, payload) values ('mail', 'acme', '1')"

// awaitWarning waits until the status has a warning with the given text, and returns all warnings.
func (a *relayingAgent) awaitWarning(text string) string {
	a.tb.Helper()
	return fmt.Sprint(a.awaitStatus("the status warns of "+text, func(s *api.AgentStatus) bool { return strings.Contains(fmt.Sprint(s.Warnings), text) }).Warnings)
}

func (a *relayingAgent) awaitHealth() *api.OutboxStatus {
	a.tb.Helper()
	return a.awaitStatus("the relay works without a warning", func(s *api.AgentStatus) bool {
		return s.Outbox.Working && s.Outbox.Rows != nil && !strings.Contains(fmt.Sprint(s.Warnings), "outbox:")
	}).Outbox
}

func (a *agent) payloads(queue string) (payloads []string) {
	for _, job := range a.jobs(queue) {
		payloads = append(payloads, string(job.Payload()))
	}
	return payloads
}

func TestADevAgentRelaysOnlyWhenAsked(t *testing.T) {
	t.Parallel()
	d, file := newDatabase(t, outbox.Postgres), filepath.Join(t.TempDir(), "fairlead.yaml")
	check(t, os.WriteFile(file, []byte("{outbox: {url: env:DATABASE_URL}, queues: [{name: mail}]}"), 0o600))
	d.exec(insertRow)
	binary, err := agentBinary()
	check(t, err)
	start := func(args ...string) *testbinary.Process {
		cmd := exec.Command(binary, append([]string{"run", "--dev", "--no-dashboard", "--config", file}, args...)...)
		cmd.Env = append(os.Environ(), "DATABASE_URL="+urlOf(d, "app"))
		return testbinary.Start(t, "agent", cmd)
	}
	idle := start("--", binary, "status")
	<-idle.Done()
	expect.Equal(t, "whether its start names the flag", strings.Contains(idle.Stderr.String(), "--relay"), true)
	expect.Equal(t, "whether its status names the flag", strings.Contains(idle.Stdout.String(), "--relay"), true)
	expect.Equal(t, "rows", d.stats().Rows, 1)

	relaying := start("--relay", "--", "sleep", "60")
	d.awaitRows(0)
	relaying.Signal(syscall.SIGTERM)
	<-relaying.Done()
	expect.Equal(t, "whether it warns", strings.Contains(relaying.Stderr.String(), "production database"), true)
}

func TestARowThatIsDroppedForItsOwnIDIsLoggedAndCounted(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, outbox.Postgres)
	d.exec(`insert into outbox (queue, tenant, payload, options) values
		('mail', 'acme', '1', '{"id": "order-7", "kind": "invoice"}'), ('mail', 'acme', '2', '{"id": "order-7", "kind": "receipt"}'),
		('mail', 'acme', '3', '{"id": "task", "headers": {"x-fairlead-once": "a"}}'), ('mail', 'acme', '3', '{"id": "task", "headers": {"x-fairlead-once": "a"}}')`)
	a := startRelayingAgent(t, urlOf(d, "app"), "")
	status := a.awaitStatus("the rows have left", func(s *api.AgentStatus) bool { return s.Outbox.Relayed == 4 })
	expect.Equal(t, "duplicates", status.Outbox.Duplicates, 1)
	_, metrics := a.get("/metrics")
	expect.Equal(t, "whether the metrics count it", strings.Contains(metrics, "\nfairlead_outbox_duplicates_total 1\n"), true)
	a.end(syscall.SIGTERM)
	for _, text := range []string{"was dropped", `"job_id":"order-7"`, `"kind":"receipt"`} {
		expect.Equal(t, "lines with "+text, strings.Count(a.log(), text), 1)
	}
}

func TestTheSchemaOfTheURLHasNoFallback(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, outbox.Postgres, "--log_statement=all")
	d.exec(insertRow) // of another installation
	a := startRelayingAgent(t, urlOf(d, "app")+"&schema=My%20%22shop'", "")
	expect.Equal(t, "whether it names the other table", strings.Contains(a.awaitWarning("selects the schema"), "public.outbox"), true)
	d.exec(`create schema "My ""shop'"; create table "My ""shop'".outbox (like outbox including all);
		insert into "My ""shop'".outbox (queue, tenant, payload) values ('mail', 'acme', '2')`)
	a.awaitStatus("the row has left", func(s *api.AgentStatus) bool { return s.Outbox.Relayed == 1 })
	expect.Equal(t, "the table", a.awaitHealth().Table, `"My ""shop'".outbox`)
	expect.Equal(t, "the jobs", a.payloads("mail"), []string{"2"})
	expect.Equal(t, "the rows of the other table", d.stats().Rows, 1)
}

func TestATableOutsideTheSearchPathIsNamed(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, outbox.Postgres)
	d.exec("create schema shop; create role relay login; grant all on outbox to relay; alter role relay set search_path = shop")
	d.exec(insertRow)
	a := startRelayingAgent(t, urlOf(d, "relay"), "")
	expect.Equal(t, "whether it names the path", strings.Contains(a.awaitWarning("public.outbox"), "search_path (shop)"), true)
	d.exec("revoke usage on schema public from public; alter role relay set search_path = public")
	a.awaitWarning("USAGE")
	d.exec("grant usage on schema public to relay")
	d.awaitRows(0)
	expect.Equal(t, "whether it has advised a second table", strings.Contains(a.log(), "fairlead outbox schema"), false)
}

func TestRowLevelSecurityIsNamedAndDoublesNoJob(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, outbox.Postgres)
	d.exec("create role relay login; grant all on outbox to relay; alter table outbox enable row level security")
	d.exec(`insert into outbox (queue, tenant, payload) values ('mail', 'acme', '1'), ('mail', 'globex', '2')`)
	a := startRelayingAgent(t, urlOf(d, "relay"), "")
	a.expectFailure("row-level security hides every row")

	d.exec("create policy reads on outbox for select using (tenant = 'acme'); create policy locks on outbox for update using (true)")
	a.awaitWarning("row-level security can hide rows")
	a.awaitWarning("1 published row cannot be deleted")
	// Another relay, whose agent has never seen the row, stands for one that comes after the dedup window.
	other := startAgent(t)
	expect.Equal(t, "the rows that another relay publishes", d.relayOnce(other.Client), 1)
	expect.Equal(t, "its jobs", other.payloads("mail"), []string{"2"})
	a.end(syscall.SIGTERM)
	a.run()
	a.awaitWarning("1 published row cannot be deleted")

	d.exec("create policy relay on outbox to relay using (true)")
	d.awaitRows(0)
	expect.Equal(t, "the rows that the agent has published again", a.awaitHealth().Relayed, 0)
	expect.Equal(t, "the jobs", a.payloads("mail"), []string{"1"})
}

// forward serves a socket in a new folder, and joins each new connection to the server that target names then.
func forward(t *testing.T, target *atomic.Pointer[postgres]) (dir string) {
	const name = ".s.PGSQL.5432"
	dir = socketDir(t)
	listener, err := net.Listen("unix", filepath.Join(dir, name))
	check(t, err)
	t.Cleanup(func() { listener.Close() })
	pipe := func(to, from net.Conn) {
		io.Copy(to, from)
		to.Close()
	}
	go func() {
		for in, err := listener.Accept(); err == nil; in, err = listener.Accept() {
			if out, err := net.Dial("unix", filepath.Join(target.Load().dir, name)); err != nil {
				in.Close()
			} else {
				go pipe(in, out)
				go pipe(out, in)
			}
		}
	}()
	return dir
}

func TestTheRelayFollowsANameThatMovesLate(t *testing.T) {
	t.Parallel()
	old, next := newDatabase(t, outbox.Postgres), newDatabase(t, outbox.Postgres)
	var target atomic.Pointer[postgres]
	target.Store(old.server)
	a := startRelayingAgent(t, "postgres://app@/postgres?host="+forward(t, &target), "")
	a.awaitHealth()
	old.exec("checkpoint")
	crash(old.server.process)
	check(t, os.WriteFile(filepath.Join(old.server.dir, "data/standby.signal"), nil, 0o644))
	old.server.start()
	a.awaitWarning("not at a replica")
	target.Store(next.server)
	next.exec(insertRow)
	next.awaitRows(0)
}

func TestTheRelayReadsARotatedPasswordFile(t *testing.T) {
	t.Parallel()
	d, file := newDatabase(t, outbox.Postgres), filepath.Join(t.TempDir(), "pgpass")
	d.exec("create role relay login superuser password 'new'; " + insertRow)
	check(t, os.WriteFile(filepath.Join(d.server.dir, "data/pg_hba.conf"), []byte("local all relay scram-sha-256\nlocal all all trust\n"), 0o600))
	d.exec("select pg_reload_conf()")
	check(t, os.WriteFile(file, []byte("*:*:*:relay:old\n"), 0o600))
	a := startRelayingAgent(t, "postgres://relay@/postgres?host="+d.server.dir+"&passfile="+file, "")
	a.awaitWarning("password authentication failed")
	check(t, os.WriteFile(file, []byte("*:*:*:relay:new\n"), 0o600))
	d.awaitRows(0)
}

func TestARowThatWasEncodedTwiceIsRelayedIfThatIsUnambiguous(t *testing.T) {
	t.Parallel()
	d, a := newDatabase(t, outbox.Postgres), startAgent(t)
	for _, row := range [][2]string{
		{`"null"`, `{"data_base64": "MQ==", "kind": "k"}`}, // from outboxRow
		{`{"n": 2}`, `{}`},
		{`"three"`, `{}`},
		{`"4"`, `{}`}, // the number, or the string
	} {
		d.exec("insert into outbox (queue, tenant, payload, options) values ('mail', 'acme', $1::text::jsonb, to_jsonb($2::text))", row[0], row[1])
	}
	_, err := d.box(a.Client).RelayOnce(t.Context(), d.DB)
	expect.Equal(t, "whether the error has the remedy", strings.Contains(fmt.Sprint(err), "::text::jsonb"), true)
	expect.Equal(t, "the jobs", a.payloads("mail"), []string{"1", `{"n": 2}`, `"three"`})
	expect.Equal(t, "rows", d.stats().Rows, 1)
}

func TestRowsWithHugeNamesNeedNoRequestAndAreCutInTheLog(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		a, p, huge := startAgent(t), new(probe), strings.Repeat("x", 40_000)
		for i := range 100 {
			queue, tenant := fmt.Sprint(i, huge), "acme"
			if i%10 == 0 {
				queue, tenant = "mail", queue
			}
			d.exec("insert into outbox (queue, tenant, payload) values ($1, $2, '0')", queue, tenant)
		}
		d.commit(outbox.NewJob("mail", client.Message{Data: []byte("1")}))
		var log testbinary.Output
		stop := startRelay(t, outbox.Outbox{Dialect: d.dialect, Client: p.agent(a.Socket()), Logger: loggerTo(&log)}, d.DB)
		d.awaitRows(100)
		stop()
		expect.Equal(t, "the lines of each request", p.linesByRequest(), []int{1})
		expect.Equal(t, "whether the log names them", strings.Contains(log.String(), "xxx"), true)
		expect.Equal(t, "whether the log has a long name", strings.Contains(log.String(), huge[:200]), false)
	})
}

func TestAnIdlePollIsOneStatement(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, outbox.Postgres, "--log_statement=all", "--log_line_prefix=%a:")
	a := startRelayingAgent(t, urlOf(d, "app"), "")
	count := func(statement string) int { return strings.Count(d.server.process.Stderr.String(), statement) }
	eventually(t, "the relay has sent twenty statements", func() bool { return count("fairlead:LOG:") >= 20 })
	a.end(syscall.SIGTERM)
	expect.Equal(t, "transactions", count("fairlead:LOG:  statement: begin"), 0)
	others := count("fairlead:LOG:") - count("select exists (select payload") - count("select count(*), coalesce") - count("fairlead:LOG:  statement: -- ping")
	expect.Equal(t, "the statements that are neither polls nor measurements", others, 1) // it looks for published rows at its start
}
