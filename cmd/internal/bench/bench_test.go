package bench

import (
	"errors"
	"flag"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/client/clienttest"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/embedded"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// quickOptions returns options for a run of a moment, with a real server, and with agents in memory that change may change.
func quickOptions(t *testing.T, run string, change func(*clienttest.Agent)) Options {
	t.Helper()
	server, err := embedded.Start(config.Embedded{SyncInterval: time.Minute, StoreDir: t.TempDir(), Listen: "127.0.0.1:0"}, 1<<20, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	return Options{
		URL: server.URL(), Dir: "/tmp", Cases: Match(regexp.MustCompile(run), true), Messages: 200, Samples: 500, Rounds: 2, Result: func(Result) error { return nil }, Progress: func(int, int, string) {},
		Start: func(args ...string) (func(), error) {
			cfg, _, err := config.Load(args[2])
			if err != nil {
				return nil, err
			}
			a, err := clienttest.Start(cfg.Listen.Socket)
			if err != nil {
				return nil, err
			}
			if change != nil {
				change(a)
			}
			return a.Stop, nil
		},
	}
}

func TestEachRoundHasItsResults(t *testing.T) {
	longtest.Only(t)
	o := quickOptions(t, "plain|tenants=10$|pull|leader$", nil)
	var names, steps []string
	o.Result = func(r Result) error {
		names = append(names, r.Name)
		compared := len(r.Values) == 3 && r.Values[2].Unit == "of-plain" && r.Values[2].Amount > 0
		if r.N != 200 || r.Values[0].Amount <= 0 || r.Values[1].Amount <= 0 || compared != strings.Contains(r.Name, "tenants") {
			t.Errorf("%s", r)
		}
		return nil
	}
	o.Progress = func(done, total int, what string) { steps = append(steps, fmt.Sprint(done, "/", total, " ", what)) }
	if err := Run(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	round := []string{"Work/plain", "Work/tenants=10", "Work/tenants=10/pull=1", "Deliver/plain", "Deliver/leader"}
	if !slices.Equal(names, slices.Concat(round, round)) {
		t.Errorf("measured %q", names)
	}
	if len(steps) != 11 || steps[1] != "1/10 Work/tenants=10" || steps[10] != "10/10 done" {
		t.Errorf("progress %q", steps)
	}
}

func TestNothingStaysOnTheServer(t *testing.T) {
	o := quickOptions(t, "Work/(plain|tenants=10)$", nil)
	nc, err := nats.Connect(o.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	failed := errors.New("and then it fails")
	o.Start = func(args ...string) (func(), error) {
		cfg, _, err := config.Load(args[2])
		if err != nil {
			return nil, err
		}
		for _, name := range []string{strings.ToUpper(cfg.NATS.Prefix) + "_Q_default", "KV_" + cfg.Coordination.Bucket} {
			if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: name, Subjects: []string{name}}); err != nil {
				t.Error(err)
			}
		}
		return nil, failed
	}
	if err := Run(t.Context(), o); !errors.Is(err, failed) {
		t.Fatalf("got %v", err)
	}
	for name := range js.StreamNames(t.Context()).Name() {
		t.Errorf("stream %s is still there", name)
	}
}

func TestSyncReachesEveryServer(t *testing.T) {
	for _, sync := range []bool{false, true} {
		started := 0
		b := &bench{Options: Options{Dir: t.TempDir(), Disk: Disk{Sync: sync}, StartServer: func(args ...string) (func(), error) {
			started++
			o, err := server.ConfigureOptions(flag.NewFlagSet("", flag.ContinueOnError), args[2:], nil, nil, nil)
			if err == nil && (o.SyncAlways != sync || !o.JetStream || o.StoreDir == "") {
				t.Errorf("sync is %t, and %q gives %t with the store %q", sync, args, o.SyncAlways, o.StoreDir)
			}
			return func() {}, err
		}}}
		if err := b.startServers(&servers{}, 3); err != nil || started != 3 {
			t.Errorf("%d started: %v", started, err)
		}
	}
}

// An agent that loses a message, or has one too many, gets no figure.
func TestNoFigureForAWrongCount(t *testing.T) {
	stallTimeout = time.Second
	defer func() { stallTimeout = time.Minute }()
	for name, change := range map[string]func(a *clienttest.Agent){
		"one too many": func(a *clienttest.Agent) { a.Put(0, "", "x") },
		"none come":    func(a *clienttest.Agent) { a.Drain() },
	} {
		t.Run(name, func(t *testing.T) {
			if err := Run(t.Context(), quickOptions(t, "tenants=10$", change)); !errors.Is(err, ErrCount) {
				t.Fatalf("got %v, want ErrCount", err)
			}
		})
	}
}

func TestResultsAreLinesOfBenchmarks(t *testing.T) {
	r := Result{Name: "Work/levels=3", N: 20_000, Values: []Value{{29889.2, "ns/op"}, {33456.7, "msg/s"}, {0.893, "of-plain"}}}
	want := fmt.Sprintf("BenchmarkWork/levels=3-%d 20000 29889 ns/op 33457 msg/s 0.8930 of-plain", runtime.GOMAXPROCS(0))
	if got := strings.Join(strings.Fields(r.String()), " "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestPercentiles(t *testing.T) {
	var values []time.Duration
	for i := 200; i > 0; i-- {
		values = append(values, time.Duration(i))
	}
	for percent, want := range map[int]float64{50: 100, 99: 198, 100: 200} {
		if got := percentile(values, percent); got != want {
			t.Errorf("percentile %d is %v, want %v", percent, got, want)
		}
	}
}
