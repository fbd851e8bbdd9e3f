//go:build long

package scale

import (
	"encoding/xml"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// wantBenchOutput runs a tiny bench and checks its exit code and output.
func wantBenchOutput(t *testing.T, args string, code int, wants ...string) string {
	t.Helper()
	out, errs, got := harness.Command(t, nil, strings.Fields("bench --messages 50 "+args)...)
	for _, want := range wants {
		if got != code || !strings.Contains(out+errs, want) {
			t.Fatalf("bench %s: exit code %d, want %d and %q\n%s%s", args, got, code, want, out, errs)
		}
	}
	return out
}

func TestBenchOverANetworkBesideABaseline(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	out := wantBenchOutput(t, "--rtt 4ms --run Ping|Publish/(async|batch|concurrent)$|publishing|512/other --baseline "+harness.Fairlead, 0,
		"of-async", "of-baseline", "publishing/baseline", "handlers=512/other")
	ping, _ := strconv.Atoi(regexp.MustCompile(`(\d+) p50-ns`).FindStringSubmatch(out)[1])
	harness.Equal(t, "a ping takes the round trip", ping >= 4e6, true)
}

func TestBenchWithSyncSaysSoAndIsComparedOnlyWithItsLike(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	dir := harness.TempDir(t)
	synced, unsynced := dir+"/synced", dir+"/unsynced"
	wantBenchOutput(t, "--sync --run Publish/concurrent --json "+synced+" --baseline "+harness.Fairlead, 0, "\nsync: always\n", "concurrent/baseline", "of-baseline")
	wantBenchOutput(t, "--sync --run Publish/concurrent -o table --compare "+synced, 0, "synced every write", "too few rounds")
	out := wantBenchOutput(t, "--run Publish/async --json "+unsynced, 0, "Publish/async")
	harness.Equal(t, "a run without --sync speaks of it", strings.Contains(out, "sync: always"), false)
	wantBenchOutput(t, "--compare "+synced, 1, "the earlier run used --sync")
	wantBenchOutput(t, "--sync --compare "+unsynced, 1, "the earlier run did not use --sync")
	wantBenchOutput(t, "--sync --nats nats://127.0.0.1:1", 2, "leave out --nats")
}

func TestBenchWithSlowSyncsOnThreeReplicas(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.NeedStrace(t)
	out := wantBenchOutput(t, "--sync-time 5ms --rtt 0.5ms --samples 3 --run replicas=3/other/burst/history|queues=5$ --baseline "+harness.Fairlead, 0,
		"\nsync: always\nsync-time: 5ms\n", "history/baseline", "times-baseline", "first-ns")
	delivery, _ := strconv.Atoi(regexp.MustCompile(`(\d+) p50-ns`).FindStringSubmatch(out)[1])
	harness.Equal(t, "a delivery waits for a sync", delivery >= 5e6, true)
}

func TestBenchProfilesAndReports(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	dir := harness.TempDir(t)
	wantBenchOutput(t, "--waiting 5 --flood 20 --run Take|Neighbour -o table --json "+dir+"/r --svg "+dir+"/svg", 0, "| `Neighbour/flood=20/fair` | p50")
	wantBenchOutput(t, "--waiting 5 --pull 7 --connections 2 --run Take|=10/ -o json --compare "+dir+"/r", 0, "too few rounds", "pull=7/connections=2")
	chart, err := os.ReadFile(dir + "/svg")
	if err != nil || xml.Unmarshal(chart, new(struct{})) != nil || !strings.Contains(string(chart), "Take/waiting=5") {
		t.Errorf("%v: %s", err, chart)
	}
	wantBenchOutput(t, "--list", 0, "noisy-neighbour")
	wantBenchOutput(t, "--compare "+dir+"/svg", 1, "not a report")
	wantBenchOutput(t, "--profile nope", 2, "--list")
	wantBenchOutput(t, "--agents 0", 2, "1 or more")
}

// A case with a held job fails unless the agent names the rule that holds it.
func TestBenchOfApps(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	wantBenchOutput(t, "--apps --messages 400 --samples 5 --run ^App/(varied|idle)", 0,
		"App/varied/full-history", "App/varied/limit", "App/varied/lock", "App/varied/slow-start", "App/idle", "of-varied", "idle-ns", "cpu-ns")
	wantBenchOutput(t, "--run ^App", 2, "add --apps")
	wantBenchOutput(t, "--apps --baseline-worker "+harness.Fairlead, 2, "needs --baseline")
}
