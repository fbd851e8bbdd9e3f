package dbtest

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
	"github.com/fairlead/fairlead/internal/testkit/testport"
)

// These tests run the relay inside the real agent.

const password = "hunter2"

// relayingAgent is an agent with the setting outbox. It has the queues mail and reports, and "brief" with the default
// dedup_window.
type relayingAgent struct {
	*agent
	url, probes string
	variables   []string
	admin       *client.Client
}

// urlOf returns the URL that a Django app could have for the role.
func urlOf(d *database, role string) string {
	return "postgis://" + role + ":" + password + "@/postgres?pool=5&keepalives=1&host=" + d.server.dir
}

// startRelayingAgent starts an agent for the database at url. listen holds more YAML fields of that section, and
// variables are added to its environment.
func startRelayingAgent(t *testing.T, url, listen string, variables ...string) *relayingAgent {
	a := &relayingAgent{agent: &agent{tb: t, dir: socketDir(t)}, url: url, variables: variables, probes: fmt.Sprint("127.0.0.1:", testport.Reserve(t))}
	a.Client, a.admin = client.New(filepath.Join(a.dir, "agent.sock")), client.New(filepath.Join(a.dir, "admin.sock"))
	t.Cleanup(a.Close)
	t.Cleanup(a.admin.Close)
	a.configure(listen)
	a.run()
	return a
}

func (a *relayingAgent) configure(listen string) {
	check(a.tb, os.WriteFile(filepath.Join(a.dir, "fairlead.yaml"), fmt.Appendf(nil, `
nats: {embedded: {store_dir: %q, sync_interval: always}}
listen: {socket: %q, probes_http: %q, dashboard_http: '', %s}
outbox: {url: env:DATABASE_URL}
queues: [{name: mail, dedup_window: 1h}, {name: reports, dedup_window: 1h}, {name: brief}]
`, filepath.Join(a.dir, "data"), a.Socket(), a.probes, listen), 0o600))
}

func (a *relayingAgent) run() {
	binary, err := agentBinary()
	check(a.tb, err)
	cmd := exec.Command(binary, "run", "--config", filepath.Join(a.dir, "fairlead.yaml"))
	cmd.Env = append(append(os.Environ(), a.variables...), "DATABASE_URL="+a.url)
	a.process = testbinary.Start(a.tb, "agent", cmd)
	eventually(a.tb, "the agent answers", func() bool { return a.admin.WaitReady(a.tb.Context()) == nil })
}

func (a *relayingAgent) end(signal syscall.Signal) {
	a.process.Signal(signal)
	<-a.process.Done()
}

func (a *relayingAgent) log() string { return a.process.Stderr.String() }

// get returns the status and the body of a page of the probes.
func (a *relayingAgent) get(path string) (int, string) {
	res, err := http.Get("http://" + a.probes + path)
	check(a.tb, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	check(a.tb, err)
	return res.StatusCode, string(body)
}

func (a *relayingAgent) awaitStatus(what string, ok func(*api.AgentStatus) bool) (status *api.AgentStatus) {
	a.tb.Helper()
	eventually(a.tb, what, func() bool {
		var err error
		status, err = a.admin.Status(a.tb.Context())
		return err == nil && ok(status)
	})
	return status
}

// expectFailure waits until the status and the log name the cause, and checks that the agent does its other work.
func (a *relayingAgent) expectFailure(cause string) {
	a.tb.Helper()
	status := a.awaitStatus("the status warns of "+cause, func(s *api.AgentStatus) bool { return strings.Contains(fmt.Sprint(s.Warnings), cause) })
	eventually(a.tb, "the log has "+cause, func() bool { return strings.Contains(a.log(), cause) })
	eventually(a.tb, "the agent is ready", func() bool { code, _ := a.get("/readyz"); return code == http.StatusOK })
	_, err := a.Publish(a.tb.Context(), "brief", client.Message{Data: []byte("1")})
	check(a.tb, err)
	_, metrics := a.get("/metrics")
	expect.Equal(a.tb, "whether the metrics show the failure", strings.Contains(metrics, "\nfairlead_outbox_working 0\n"), true)
	if shown := fmt.Sprint(status, *status.Outbox, metrics, a.log()); strings.Contains(shown, password) || strings.Contains(shown, "postgis:") {
		a.tb.Errorf("the URL is shown in %s", shown)
	}
}

func TestTheAgentRelaysBesideOtherRelaysWithOneConnection(t *testing.T) {
	t.Parallel()
	d, written := newDatabase(t, outbox.Postgres, "--log_statement=all"), ledger{}
	a := startRelayingAgent(t, urlOf(d, "app"), "")
	d.commit(written.next(1500, "mail", "acme", "globex")...)
	d.awaitRows(0)
	a.awaitStatus("the agent has counted its rows", func(s *api.AgentStatus) bool { return s.Outbox.Relayed == 1500 && s.Outbox.Rows != nil })
	statements := d.server.process.Stderr.String()
	expect.Equal(t, "whether its statements have no name", strings.Contains(statements, "execute <unnamed>: with oldest"), true)

	startRelay(t, d.box(a.Client), d.DB)
	for i := range 100 {
		d.commit(append(written.next(1+i%7, "mail", "acme"), written.next(1, "reports", "acme")...)...)
		expect.Equal(t, "whether it has one connection at most", d.text("select count(*) <= 1 from pg_stat_activity where application_name = 'fairlead'"), "true")
	}
	d.awaitRows(0)
	expect.Equal(t, "the jobs", numbers(t, a.jobs("mail"), a.jobs("reports")), written.want)
	expect.Equal(t, "warnings about parameters", strings.Count(a.log(), `"parameters":"pool, keepalives"`), 1)
	expect.Equal(t, "warnings about long windows", strings.Count(a.log(), "two jobs"), 0)
}

func TestTheAgentRelaysThoughItsOwnUserMayNotPublish(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{"allow_uids", "publish_uids"} {
		d := newDatabase(t, outbox.Postgres)
		a := startRelayingAgent(t, urlOf(d, "app"), fmt.Sprintf("%s: [%d]", setting, os.Getuid()+1))
		_, err := a.Publish(t.Context(), "brief", client.Message{Data: []byte("1")})
		expectCode(t, err, api.CodeForbidden)
		for range 2 {
			d.commit(new(ledger).next(1, "brief", "acme")...)
			d.awaitRows(0)
		}
		q, err := a.admin.Queue(t.Context(), "brief", 1)
		check(t, err)
		expect.Equal(t, "jobs", q.Waiting, 2)
		a.end(syscall.SIGTERM)
		expect.Equal(t, "warnings about the short window", strings.Count(a.log(), "two jobs"), 1)
	}
}

func TestTheAgentOutlastsEachFailureOfTheDatabase(t *testing.T) {
	t.Parallel()
	d, written := newDatabase(t, outbox.Postgres), ledger{}
	d.commit(written.next(3, "mail", "acme")...)
	d.exec("create role relay login password 'other'; alter table outbox rename to elsewhere")
	check(t, os.WriteFile(filepath.Join(d.server.dir, "data/pg_hba.conf"), []byte("local all relay scram-sha-256\nlocal all all trust\n"), 0o600))
	crash(d.server.process)
	a := startRelayingAgent(t, urlOf(d, "relay"), "")
	a.expectFailure("the database is down")
	d.server.start()
	a.expectFailure("password authentication failed")
	d.DB = d.open(d.driver, d.source)
	d.exec("alter role relay password '" + password + "'")
	a.expectFailure("fairlead outbox schema")
	d.exec("alter table elsewhere rename to outbox; grant select, delete on outbox to relay")
	a.expectFailure("SELECT, UPDATE and DELETE")
	d.exec("grant update on outbox to relay")
	d.awaitRows(0)
	a.awaitStatus("the warning has gone", func(s *api.AgentStatus) bool {
		return s.Outbox.Working && !strings.Contains(fmt.Sprint(s.Warnings), "outbox:")
	})
	expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), written.want)
}

func TestADatabaseThatNeverAnswersDelaysNeitherTheStartNorTheStop(t *testing.T) {
	t.Parallel()
	silent, err := new(net.ListenConfig).Listen(context.Background(), "tcp", "127.0.0.1:0")
	check(t, err)
	defer silent.Close()
	a := startRelayingAgent(t, "postgres://app:"+password+"@"+silent.Addr().String()+"/shop?connect_timeout=3600", "")
	a.awaitStatus("the agent has a relay", func(s *api.AgentStatus) bool { return s.Outbox != nil && !s.Outbox.Working })
	eventually(t, "the agent is ready", func() bool { code, _ := a.get("/readyz"); return code == http.StatusOK })
	a.end(syscall.SIGTERM)
	expect.Equal(t, "errors in the log", strings.Count(a.log(), `"@level":"error"`), 0)
}

func TestAStoppingAgentFinishesItsBatch(t *testing.T) {
	t.Parallel()
	d, written := newDatabase(t, outbox.Postgres), ledger{}
	// The relay's delete waits for a lock of the test, so the signal arrives within the batch.
	d.exec(`create function pause() returns trigger language plpgsql as $$ begin perform pg_advisory_xact_lock(17); return null; end $$;
		create trigger pause before delete on outbox execute function pause()`)
	pause := d.begin()
	_, err := pause.Exec("select pg_advisory_xact_lock(17)")
	check(t, err)
	d.commit(written.next(10, "mail", "acme")...)
	a := startRelayingAgent(t, urlOf(d, "app"), "")
	eventually(t, "the relay deletes", func() bool { return d.text("select count(*) from pg_locks where not granted") == "1" })
	a.process.Signal(syscall.SIGTERM)
	a.awaitStatus("the agent drains, with its sockets open", func(s *api.AgentStatus) bool { return s.State == api.StateDraining })
	check(t, pause.Commit())
	<-a.process.Done()
	expect.Equal(t, "rows", d.stats().Rows, 0)
}

func TestKillsOfTheAgentAndTheDatabaseLeaveOneJobForEachRow(t *testing.T) {
	t.Parallel()
	d, written := newDatabase(t, outbox.Postgres), ledger{}
	a := startRelayingAgent(t, urlOf(d, "app"), "")
	for round := range 4 {
		before := a.awaitStatus("the relay works", func(s *api.AgentStatus) bool { return s.Outbox.Working }).Outbox.Relayed
		d.commit(written.next(2100, "mail", "acme", "globex")...)
		a.awaitStatus("the first batch has left", func(s *api.AgentStatus) bool { return s.Outbox.Relayed > before })
		if round%2 == 0 {
			a.end(syscall.SIGKILL)
			a.run()
		} else {
			crash(d.server.process)
			d.server.start()
			d.DB = d.open(d.driver, d.source)
		}
		d.awaitRows(0)
	}
	expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), written.want)
}

func TestTheAgentDoesNotLoadARowFarBeyondItsLimit(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, outbox.Postgres)
	d.exec(`insert into outbox (queue, tenant, payload) values
		('mail', 'acme', to_jsonb(repeat('x', 30 << 20))), ('mail', 'acme', to_jsonb(repeat('x', 7 << 20)))`)
	a := startRelayingAgent(t, urlOf(d, "app"), "")
	d.awaitRows(1)
	eventually(t, "the log says that the row was not read", func() bool { return strings.Contains(a.log(), "as text, the row is too large") })
}

func TestTheAgentMeasuresTheTableAndWarnsOfAnOldRow(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, outbox.Postgres, "--autovacuum=off")
	d.exec(`insert into outbox (due, queue, tenant, payload) values (now() - interval '5 minutes', 'missing', 'acme', '{}');
		insert into outbox (due, queue, tenant, payload) select now() + interval '1 day', 'mail', 'acme', '{}' from generate_series(2, 10000)`)
	a := startRelayingAgent(t, urlOf(d, "app"), "")
	status := a.awaitStatus("the status names the row", func(s *api.AgentStatus) bool { return strings.Contains(fmt.Sprint(s.Warnings), "unknown_queue") })
	expect.Equal(t, "the rows, and whether they are estimated", []any{*status.Outbox.Rows, status.Outbox.RowsEstimated}, []any{int64(10_000), false})
	expect.Equal(t, "whether the age is five minutes or more", status.Outbox.OldestAgeSeconds >= 300, true)
	_, metrics := a.get("/metrics")
	for _, line := range []string{"fairlead_outbox_working 1\n", "fairlead_outbox_rows 10000\n", "fairlead_outbox_oldest_age_seconds 3", "fairlead_outbox_relayed_total 0\n"} {
		expect.Equal(t, "whether the metrics have "+line, strings.Contains(metrics, "\n"+line), true)
	}

	d.exec(`update outbox set due = '-infinity' where queue = 'missing';
		insert into outbox (due, queue, tenant, payload) select now() + interval '1 day', 'mail', 'acme', '{}' from generate_series(1, 20000)`)
	d.Close() // a session reports its counts at its end, at the latest
	status = a.awaitStatus("the status has an estimate", func(s *api.AgentStatus) bool { return s.Outbox.RowsEstimated && *s.Outbox.Rows == 30_000 })
	expect.Equal(t, "whether a row without a time is old", status.Outbox.OldestAgeSeconds >= 300, true)
}
