package bench

import (
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/client/clienttest"
	"github.com/fairlead/fairlead/config"
)

// oneRound runs one round, and returns each result's name, count and units.
func oneRound(t *testing.T, o Options) []string {
	t.Helper()
	var all []string
	o.Rounds = 1
	o.Result = func(r Result) error {
		line := fmt.Sprint(r.Name, " ", r.N)
		for _, v := range r.Values {
			line += " " + v.Unit
		}
		all = append(all, line)
		return nil
	}
	if err := Run(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	return all
}

func wantLines(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestEveryCaseHasTheConfigurationThatItsNameSays(t *testing.T) {
	var earlier []string
	for _, c := range Match(regexp.MustCompile(""), false) {
		if slices.Contains(earlier, c.Name) || c.compareWith != "" && !slices.Contains(earlier, c.compareWith) {
			t.Errorf("%s is listed twice, or before %q", c.Name, c.compareWith)
		}
		earlier = append(earlier, c.Name)
		path, err := new(Options).writeConfig(c, agentSetup{url: "nats://127.0.0.1:1", prefix: newPrefix(), dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		cfg, _, err := config.Load(path)
		if err != nil {
			t.Fatalf("%s: %v", c.Name, err)
		}
		for part, has := range map[string]bool{
			"history": cfg.Queues[0].History != nil, "replicas=3": cfg.Queues[0].Storage.Replicas == 3, "other": c.nonLeader, "burst": c.burst == 5,
			"queues=5": len(cfg.Queues) == 5, "queues=50": len(cfg.Queues) == 50, "batch=1000": c.batch == 1000,
		} {
			if has != slices.Contains(strings.Split(c.Name, "/"), part) {
				t.Errorf("%s: %s is %t", c.Name, part, has)
			}
		}
	}
}

func TestABaselineGetsTheCasesThatItAccepts(t *testing.T) {
	cases := Match(regexp.MustCompile("^Ping|locks|^Deliver/leader"), false)
	for accepted, want := range map[bool][]string{
		true:  {"Deliver/leader/baseline", "Deliver/leader/history/baseline"},
		false: {"Deliver/leader/baseline"},
	} {
		o := Options{Cases: cases, Dir: t.TempDir()}
		all, err := o.WithBaseline(func(Case, string) bool { return accepted })
		if err != nil {
			t.Fatal(err)
		}
		var twins []string
		for _, c := range all {
			if c.baseline {
				twins = append(twins, c.Name)
			}
		}
		wantLines(t, twins, want...)
	}
}

func TestPublishesAndDeliveriesAreCounted(t *testing.T) {
	o := quickOptions(t, "steady/history$|batch=1000|large|serial|^Deliver/(leader|other/burst$)", nil)
	o.Messages, o.Samples = 2500, 4
	wantLines(t, oneRound(t, o),
		"Work/steady/history 2500 ns/op msg/s", "Publish/batch=1000 2500 ns/op msg/s", "Publish/large 250 ns/op msg/s",
		"Publish/serial 4 ns/op msg/s", "Deliver/leader 4 p50-ns p99-ns",
		"Deliver/leader/history 4 p50-ns p99-ns times-leader", "Deliver/other/burst 20 p50-ns p99-ns")
}

func TestEveryAgentOfAFleetPublishesItsShare(t *testing.T) {
	var agents []*clienttest.Agent
	o := quickOptions(t, "", func(a *clienttest.Agent) { agents = append(agents, a) })
	o.Cases = Filter(ProfileParams{Fleet: 4, Callers: 2}.fleetCases(), regexp.MustCompile(""), true)
	wantLines(t, oneRound(t, o), "Publish/fleet=4/callers=2/replicas=1 200 ns/op msg/s")
	for i, a := range agents {
		if waiting, _ := a.Waiting(); waiting != 50 {
			t.Errorf("agent %d stored %d jobs, want 50", i, waiting)
		}
	}
}

func TestAStartLastsUntilTheAgentIsReady(t *testing.T) {
	const probesUntilReady = 3
	o := quickOptions(t, "^Start", nil)
	var probes atomic.Int64
	starts := map[string]int{} // by the prefix of the streams
	o.Start = func(args ...string) (func(), error) {
		cfg, _, err := config.Load(args[2])
		if err != nil {
			return nil, err
		}
		starts[cfg.NATS.Prefix]++
		l, err := net.Listen("tcp", cfg.Listen.ProbesHTTP)
		if err != nil {
			return nil, err
		}
		server := &http.Server{ReadHeaderTimeout: stallTimeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/readyz" && probes.Add(1)%probesUntilReady != 0 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		})}
		go func() { _ = server.Serve(l) }()
		return func() { _ = server.Close() }, nil
	}
	wantLines(t, oneRound(t, o), "Start/queues=5 5 p50-ns p99-ns first-ns", "Start/queues=50 5 p50-ns p99-ns times-queues=5 first-ns")
	if len(starts) != 2 || probes.Load() != 2*(1+restarts)*probesUntilReady {
		t.Errorf("%d probes for the starts %v", probes.Load(), starts)
	}
}

// Profiles filter their cases twice, and the first pass fills in the number of replicas.
func TestAnExternalServerKeepsTheCasesWithOneReplica(t *testing.T) {
	plain := regexp.MustCompile("^Work/.*plain$")
	if got := Filter(Match(plain, false), plain, true); len(got) != 1 || got[0].Name != "Work/plain" {
		t.Errorf("got %d cases, want only Work/plain", len(got))
	}
}
