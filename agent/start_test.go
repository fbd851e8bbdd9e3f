package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/socket"
	"github.com/fairlead/fairlead/internal/base/tcp"
	"github.com/fairlead/fairlead/internal/testkit/testport"
)

// A connection that net/http closes is waited for, by a goroutine of its own, for half a second.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait"))
}

// settings is a file for an agent in a folder, with NATS as the line says.
func settings(t *testing.T, dir, nats string) *config.Config {
	t.Helper()
	text := fmt.Sprintf(`
agent: {id: test, drain_timeout: 1s}
nats: {%s}
listen: {socket: %[2]s/a.sock, admin_socket: %[2]s/b.sock, probes_http: "", dashboard_http: ""}
queues: [{name: orders, fair_share: true}]
capsules: [{name: primary, queues: [orders]}]
`, nats, dir)
	cfg, _, err := config.Parse("test.yaml", []byte(text), os.LookupEnv)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// shortDir is a folder whose name is short enough for a socket.
func shortDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "fl")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func embeddedServer(dir string) string {
	return "embedded: {store_dir: " + filepath.Join(dir, "store") + ", sync_interval: 2m}"
}

// An agent that fails half-way leaves nothing behind: no goroutine, no socket, no lock on the store. The next one starts.
func TestStartFailsHalfWay(t *testing.T) {
	for name, test := range map[string]struct {
		spoil  func(t *testing.T, cfg *config.Config, dir string)
		is     error
		cancel time.Duration // 0: never
	}{
		"admin socket's folder is a file": {spoil: func(t *testing.T, cfg *config.Config, dir string) {
			if err := os.WriteFile(filepath.Join(dir, "file"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			cfg.Listen.AdminSocket = filepath.Join(dir, "file", "b.sock")
		}},
		"probes' address is in use": {is: tcp.ErrInUse, spoil: func(t *testing.T, cfg *config.Config, _ string) {
			l, err := tcp.Listen("127.0.0.1:0", tcp.Setting{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { l.Close() })
			cfg.Listen.ProbesHTTP = l.Addr().String()
		}},
		"dashboard's address is in use": {is: tcp.ErrInUse, spoil: func(t *testing.T, cfg *config.Config, _ string) {
			l, err := tcp.Listen("127.0.0.1:0", tcp.Setting{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { l.Close() })
			cfg.Listen.DashboardHTTP = l.Addr().String()
		}},
		"credentials cannot be read": {is: ErrBroker, spoil: func(_ *testing.T, cfg *config.Config, dir string) {
			cfg.NATS.Creds = filepath.Join(dir, "none.creds")
			cfg.NATS.NKey = cfg.NATS.Creds
		}},
		"store is a file": {is: ErrBroker, spoil: func(t *testing.T, _ *config.Config, dir string) {
			if err := os.WriteFile(filepath.Join(dir, "store"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}},
		"cancelled while NATS is away": {is: context.Canceled, cancel: 50 * time.Millisecond, spoil: func(_ *testing.T, cfg *config.Config, _ string) {
			cfg.NATS.Embedded, cfg.NATS.URLs = nil, []string{"nats://127.0.0.1:1"}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := shortDir(t)
			cfg := settings(t, dir, embeddedServer(dir))
			test.spoil(t, cfg, dir)
			a := New(cfg, Options{})
			ctx, cancel := context.WithCancel(context.Background())
			defer cancel()
			if test.cancel > 0 {
				time.AfterFunc(test.cancel, cancel)
			}
			if err := a.Start(ctx); err == nil || test.is != nil && !errors.Is(err, test.is) {
				t.Errorf("Start: %v", err)
			}
			if err := a.Drain(context.Background()); err != nil {
				t.Errorf("Drain afterwards: %v", err)
			}
			if err := a.Stop(context.Background()); err != nil {
				t.Errorf("Stop afterwards: %v", err)
			}
			_ = os.Remove(filepath.Join(dir, "file"))
			if info, err := os.Stat(filepath.Join(dir, "store")); err == nil && !info.IsDir() {
				_ = os.Remove(filepath.Join(dir, "store"))
			}
			run(t, settings(t, dir, embeddedServer(dir)))
		})
	}
}

// run starts an agent, drains and stops it.
func run(t *testing.T, cfg *config.Config) {
	t.Helper()
	a := New(cfg, Options{})
	if err := a.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	second := New(cfg, Options{})
	if err := second.Start(context.Background()); !errors.Is(err, socket.ErrAlreadyRunning) {
		t.Errorf("a second agent on the same sockets: %v", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := a.Drain(ctx); err != nil {
		t.Error(err)
	}
	if err := a.Stop(ctx); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(cfg.Listen.Socket); !os.IsNotExist(err) {
		t.Error("the socket is there still")
	}
}

// The default addresses are nobody's wish: an agent that finds one taken works without, and says so.
func TestADefaultAddressIsTaken(t *testing.T) {
	for _, c := range []struct {
		setting, address string
		put              func(*config.Listen, string)
	}{
		{"listen.probes_http", config.DefaultProbesHTTP, func(l *config.Listen, s string) { l.ProbesHTTP = s }},
		{"listen.dashboard_http", config.DefaultDashboardHTTP, func(l *config.Listen, s string) { l.DashboardHTTP = s }},
	} {
		t.Run(c.setting, func(t *testing.T) {
			testport.Occupy(t, c.address)
			dir := shortDir(t)
			cfg := settings(t, dir, embeddedServer(dir))
			c.put(&cfg.Listen, c.address)
			a := New(cfg, Options{})
			if err := a.Start(context.Background()); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = a.Stop(context.Background()) }()
			if all := strings.Join(a.reporter.CachedStatus().Warnings, "\n"); !strings.Contains(all, c.address) || !strings.Contains(all, c.setting) {
				t.Errorf("warnings: %q", all)
			}
		})
	}
}

// An agent that may not make streams is not ready before setup has made them, and says where they are those of another file.
func TestASetupIsMissing(t *testing.T) {
	t.Parallel()
	dir := shortDir(t)
	cfg := settings(t, dir, embeddedServer(dir))
	cfg.NATS.Embedded.Listen = "127.0.0.1:0"
	run(t, cfg)
	added := cfg.Queues[0]
	added.Name = "mails"
	cfg.Queues[0].Limits.MaxMessages = 5
	cfg.Queues = append(cfg.Queues, added)
	a := New(cfg, Options{NoSetup: true})
	if err := a.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = a.Stop(context.Background()) }()
	if err := a.Ready(); err == nil {
		t.Error("ready")
	}
	for _, want := range []string{"queue mails is not set up: run fairlead setup", "queue orders: the queue's limits or storage settings have changed since the last setup"} {
		if all := strings.Join(a.reporter.CachedStatus().Warnings, "\n"); !strings.Contains(all, want) {
			t.Errorf("warnings: %q, want %q", all, want)
		}
	}
	outside := *cfg
	outside.NATS = config.NATS{URLs: []string{a.node.Client.Connection().URL}, Prefix: cfg.NATS.Prefix, AllowUnsynced: true}
	if err := Setup(context.Background(), &outside, hclog.NewNullLogger()); err != nil {
		t.Fatal(err)
	}
	// The agent is ready before the elections end, and a queue without a leader can still raise a warning.
	led := func(queue string) bool { return a.node.Member(queue).Position().Leader != "" }
	hasNoWarning := func() bool { return len(a.reporter.CachedStatus().Warnings) == 0 }
	serving := func() bool {
		return a.Ready() == nil && led("orders") && led("mails") && hasNoWarning()
	}
	for end := time.Now().Add(time.Minute); !serving(); time.Sleep(10 * time.Millisecond) {
		_ = a.node.Client.Streams.Ensure(context.Background(), cfg.Queues[0]) // which it does by itself every few seconds
		if time.Now().After(end) {
			t.Fatalf("after the setup: %v, warnings %q", a.Ready(), a.reporter.CachedStatus().Warnings)
		}
	}

	// The next deploy begins with a setup, while this agent lives and follows its own file.
	outside.Queues = slices.Clone(cfg.Queues)
	outside.Queues[0].Limits.MaxMessages = 7
	if err := Setup(context.Background(), &outside, hclog.NewNullLogger()); err != nil {
		t.Fatal(err)
	}
	if err := a.node.Client.Streams.Ensure(context.Background(), outside.Queues[0]); err != nil || !hasNoWarning() {
		t.Errorf("the limit of the new file is not set: %v, warnings %q", err, a.reporter.CachedStatus().Warnings)
	}
}

func TestStopWithoutStart(t *testing.T) {
	dir := shortDir(t)
	a := New(settings(t, dir, embeddedServer(dir)), Options{})
	for range 2 {
		if err := a.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}
	if err := a.Start(context.Background()); !errors.Is(err, ErrStopped) {
		t.Errorf("Start after Stop: %v", err)
	}
}

func TestAnOutboxWithoutItsDatabaseIsNotIgnored(t *testing.T) {
	dir := t.TempDir()
	cfg := settings(t, dir, "embedded: {store_dir: "+dir+"}")
	cfg.Outbox = &config.Outbox{URL: "env:DATABASE_URL"}
	if err := New(cfg, Options{}).Start(t.Context()); err == nil || !strings.Contains(err.Error(), "Options.OutboxDB") {
		t.Errorf("got %v, want an error that names the option", err)
	}
}
