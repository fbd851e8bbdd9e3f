package dbtest

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"
	_ "modernc.org/sqlite"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

const (
	repository = "../../.."
	patience   = time.Minute
)

// scratch holds what all tests share: the agent's binary, and an initialised folder of PostgreSQL.
var scratch string

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == doomedRelayCommand {
		runDoomedRelay(os.Args[2:])
	}
	var err error
	if scratch, err = os.MkdirTemp("", "outbox"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(scratch)
	m.Run()
}

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func eventually(tb testing.TB, what string, ok func() bool) {
	tb.Helper()
	for end := time.Now().Add(patience); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			tb.Fatalf("waited too long until %s", what)
		}
	}
}

func skipUnlessCI(tb testing.TB, reason string) {
	tb.Helper()
	if os.Getenv("CI") != "" {
		tb.Fatal(reason)
	}
	tb.Skip(reason)
}

// socketDir returns a folder whose path is short enough for a socket.
func socketDir(tb testing.TB) string {
	dir, err := os.MkdirTemp("", "outbox")
	check(tb, err)
	tb.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

var agentBinary = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("FAIRLEAD_BINARY"); path != "" {
		return path, nil
	}
	// This is the command of testbinary.Build, in the root module. It shares the cached binary with that module's tests.
	path := filepath.Join(scratch, "fairlead")
	if out, err := exec.Command("go", "run", "-C", repository, "-exec", `sh -c 'cp "$0" "$1"'`, testbinary.Fairlead, path).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the agent: %w\n%s", err, out)
	}
	return path, nil
})

// agent is a real agent with an embedded server that syncs every write.
type agent struct {
	*client.Client
	tb      testing.TB
	dir     string
	process *testbinary.Process
}

// startAgent starts an agent. Without further queues, it has the queues mail and reports.
func startAgent(tb testing.TB, queues ...string) *agent {
	a := &agent{tb: tb, dir: socketDir(tb)}
	a.Client = client.New(filepath.Join(a.dir, "agent.sock"))
	tb.Cleanup(a.Close)
	if len(queues) == 0 {
		queues = []string{"name: mail", "name: reports"}
	}
	a.start(queues...)
	return a
}

// start starts the process. If queues are given, they replace those of the configuration.
func (a *agent) start(queues ...string) {
	file := filepath.Join(a.dir, "fairlead.yaml")
	if len(queues) > 0 {
		config := fmt.Sprintf("nats: {embedded: {store_dir: %q, sync_interval: always}}\nlisten: {socket: %q, probes_http: '', dashboard_http: ''}\nqueues:\n",
			filepath.Join(a.dir, "data"), a.Socket())
		for _, queue := range queues {
			config += "  - {dedup_window: 1h, " + queue + "}\n"
		}
		check(a.tb, os.WriteFile(file, []byte(config), 0o600))
	}
	binary, err := agentBinary()
	check(a.tb, err)
	a.process = testbinary.Start(a.tb, "agent", exec.Command(binary, "run", "--config", file))
	eventually(a.tb, "the agent is ready", func() bool { return a.WaitReady(a.tb.Context()) == nil })
}

// jobs returns a queue's jobs with their payloads, in the order in which they were stored.
func (a *agent) jobs(queue string) (jobs []api.Job) {
	a.tb.Helper()
	eventually(a.tb, "the queue lists its jobs", func() bool {
		jobs = nil
		for query := (api.JobQuery{Max: api.MaxJobsPage, Payload: true}); ; {
			page, err := a.Jobs(a.tb.Context(), queue, query)
			if client.IsRetryable(err) { // a queue has no leader for a while after a kill
				return false
			}
			check(a.tb, err)
			jobs = append(jobs, page.Jobs...)
			if query.After = page.Next; page.Next == "" {
				return true
			}
		}
	})
	slices.SortStableFunc(jobs, func(x, y api.Job) int { return cmp.Compare(x.Seq, y.Seq) })
	return jobs
}

// postgres is a PostgreSQL server.
type postgres struct {
	tb       testing.TB
	dir      string
	settings []string
	port     string // if the settings change it
	process  *testbinary.Process
}

const nobody = 65534

// postgresCommand returns a command of PostgreSQL that runs in dir. It gives dir to another user if necessary, because
// PostgreSQL refuses root.
func postgresCommand(dir, name string, args ...string) (*exec.Cmd, error) {
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name); len(found) > 0 {
		name = found[0]
	}
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	if cmd.Err != nil || os.Geteuid() != 0 {
		return cmd, cmd.Err
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	return cmd, os.Chown(dir, nobody, nobody)
}

// initPostgres initialises the folder "data" in scratch. Copying it is much faster than initialising another.
var initPostgres = sync.OnceValue(func() error {
	cmd, err := postgresCommand(scratch, "initdb", "-D", "data", "-U", "app", "-A", "trust", "--no-sync", "--no-locale", "-E", "UTF8")
	if err != nil {
		return err
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w\n%s", err, out)
	}
	return nil
})

// startPostgres starts a server. It syncs nothing, unless the settings say so.
func startPostgres(tb testing.TB, settings ...string) *postgres {
	if _, err := postgresCommand(scratch, "initdb"); err != nil {
		skipUnlessCI(tb, "PostgreSQL is missing: run .ci/hosts")
	}
	check(tb, initPostgres())
	p := &postgres{tb: tb, dir: socketDir(tb), settings: settings}
	check(tb, exec.Command("cp", "-a", filepath.Join(scratch, "data"), p.dir).Run())
	p.start()
	return p
}

func (p *postgres) start() {
	cmd, err := postgresCommand(p.dir, "postgres", append([]string{"-D", "data", "-k", p.dir, "-h", "", "--fsync=off"}, p.settings...)...)
	check(p.tb, err)
	process := testbinary.Start(p.tb, "postgres", cmd)
	p.process = process
	p.tb.Cleanup(func() { crash(process) })
	db, err := sql.Open("pgx", p.url())
	check(p.tb, err)
	defer db.Close()
	eventually(p.tb, "PostgreSQL is ready", func() bool { return db.Ping() == nil })
}

// crash ends all processes of a server at once, so that it must recover at its next start. Unlike SIGKILL, that leaves
// no shared memory behind.
func crash(server *testbinary.Process) {
	server.Signal(syscall.SIGQUIT)
	<-server.Done()
}

func (p *postgres) url() string {
	if p.port != "" {
		return "postgresql://app@/postgres?sslmode=disable&port=" + p.port + "&host=" + p.dir
	}
	return "postgresql://app@/postgres?sslmode=disable&host=" + p.dir
}

// database is a database with the table of the outbox.
type database struct {
	*sql.DB
	tb             testing.TB
	dialect        outbox.Dialect
	driver, source string
	server         *postgres // nil for SQLite
}

func newDatabase(tb testing.TB, dialect outbox.Dialect, settings ...string) *database {
	d, schema := &database{tb: tb, dialect: dialect}, outbox.SQLiteSchema
	if dialect == outbox.Postgres {
		d.server, schema = startPostgres(tb, settings...), outbox.PostgresSchema
		d.driver, d.source = "pgx", d.server.url()
	} else {
		d.driver = "sqlite"
		d.source = "file:" + filepath.Join(tb.TempDir(), "app.db") + "?_pragma=busy_timeout(30000)&_pragma=journal_mode(wal)&_txlock=immediate"
	}
	d.DB = d.open(d.driver, d.source)
	d.exec(schema)
	return d
}

// onEachDatabase runs test on PostgreSQL and on SQLite, in parallel with other tests.
func onEachDatabase(t *testing.T, test func(*testing.T, *database)) {
	t.Parallel()
	for _, dialect := range []outbox.Dialect{outbox.Postgres, outbox.SQLite} {
		t.Run(string(dialect), func(t *testing.T) {
			t.Parallel()
			test(t, newDatabase(t, dialect))
		})
	}
}

func (d *database) open(driver, source string) *sql.DB {
	db, err := sql.Open(driver, source)
	check(d.tb, err)
	d.tb.Cleanup(func() { db.Close() })
	return db
}

func (d *database) exec(query string, args ...any) {
	d.tb.Helper()
	_, err := d.Exec(query, args...)
	check(d.tb, err)
}

// text returns the only value of a query.
func (d *database) text(query string) (value string) {
	d.tb.Helper()
	check(d.tb, d.QueryRow(query).Scan(&value))
	return value
}

// box returns an outbox that relays to the given agent, and logs to the test's output.
func (d *database) box(to *client.Client) outbox.Outbox {
	return outbox.Outbox{Dialect: d.dialect, Client: to, Logger: loggerTo(d.tb.Output())}
}

// begin writes jobs in a transaction, and leaves it open.
func (d *database) begin(jobs ...outbox.Job) *sql.Tx {
	d.tb.Helper()
	tx, err := d.Begin()
	check(d.tb, err)
	check(d.tb, d.box(nil).Publish(d.tb.Context(), tx, jobs...))
	return tx
}

func (d *database) commit(jobs ...outbox.Job) {
	d.tb.Helper()
	check(d.tb, d.begin(jobs...).Commit())
}

func (d *database) stats() outbox.Stats {
	d.tb.Helper()
	stats, err := d.box(nil).Stats(d.tb.Context(), d.DB)
	check(d.tb, err)
	return stats
}

func (d *database) awaitRows(n int64) {
	d.tb.Helper()
	eventually(d.tb, fmt.Sprint("the table has ", n, " rows"), func() bool {
		stats, err := d.box(nil).Stats(d.tb.Context(), d.DB) // fails on a connection from before a crash
		return err == nil && stats.Rows == n
	})
}

// relayOnce relays to the given agent, and fails the test on any error.
func (d *database) relayOnce(to *client.Client) int {
	d.tb.Helper()
	published, err := d.box(to).RelayOnce(d.tb.Context(), d.DB)
	check(d.tb, err)
	return published
}

// startRelay runs a relay until stop is called, or the test ends. stop waits for it.
func startRelay(tb testing.TB, box outbox.Outbox, db *sql.DB) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var relay sync.WaitGroup
	relay.Go(func() {
		if err := box.Relay(ctx, db); err != nil {
			tb.Error(err)
		}
	})
	stop = func() {
		cancel()
		relay.Wait()
	}
	tb.Cleanup(stop)
	return stop
}
