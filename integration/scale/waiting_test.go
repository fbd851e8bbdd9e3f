//go:build long

package scale

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

func TestAPausedKindHoldsNobodyUp(t *testing.T) {
	harness.BenchmarkOnly(t)
	n := scaletest.Size(100_000)
	q := harness.StartTracked(t, "fair_share: true")
	q.Member.MustRun("pause", "q", "--kind", "mail")
	for range n / 5000 {
		q.Member.BatchText("q", []byte(strings.Repeat(`{"data":"x","key":"acme","kind":"mail"}`+"\n", 5000)))
	}
	runAnother := func() time.Duration {
		q.Member.Publish("q", "x", api.HeaderKey, "acme", api.HeaderKind, "sms")
		began := time.Now()
		harness.Equal(t, "the kind that starts", q.Member.RunNext(api.Settlement{Result: api.Ack}).Kind, "sms")
		return time.Since(began)
	}
	for _, when := range []string{"at first", "after a crash of NATS and the agents"} {
		scan, slowest := runAnother(), time.Duration(0)
		for range 20 {
			slowest = max(slowest, runAnother())
		}
		scaletest.Report(t, "%s: the scan takes %.1f s, and then another kind at most %d ms", when, scan.Seconds(), slowest.Milliseconds())
		harness.Equal(t, "another kind starts within 250 ms", slowest < 250*time.Millisecond, true)
		q.Server.Kill()
		q.Server.Start()
		q.Crash()
	}
	q.Member.MustRun("resume", "q", "--kind", "mail")
	runEach(q.Member, n, func(api.Delivery) api.Settlement { return api.Settlement{Result: api.Ack} })
}

func TestJobsThatWaitForSignalsCauseNoTraffic(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, checkTrafficOfWaitingJobs)
}

func checkTrafficOfWaitingJobs(t *testing.T) {
	q := harness.StartTracked(t, "fair_share: true, steps: true")
	a := q.Leader
	var routed []int
	for _, n := range []int{1, harness.BySize(scaletest.Size(100_000), 500)} {
		publishForTenants(a, n, 1000)
		runEach(a, n, func(d api.Delivery) api.Settlement {
			if answer, text, err := a.Call(a.HTTP, "POST", "/v1/messages/"+d.Token+"/signals/go/wait?timeout=24h", nil); err != nil || answer.StatusCode != http.StatusOK {
				t.Errorf("%s %v", text, err)
			}
			return api.Settlement{Result: api.Snooze, Pause: api.PauseSignal, Delay: "24h"}
		})
		time.Sleep(time.Minute) // until the leader has swept the new steps once
		total, kinds := countRoutedMessages(t, q.Server, time.Minute)
		t.Log(kinds)
		routed = append(routed, total)
	}
	scaletest.Report(t, "%d messages a minute with one job, and %d with all", routed[0], routed[1])
	harness.Equal(t, "the traffic grows by at most a quarter", routed[1] <= routed[0]*5/4, true)
	before := q.Server.StoredIn(harness.StepStream)
	a.MustRun("cancel", "q", "--key", "tenant-1")
	harness.Eventually(t, "the sweep notices a cancellation", time.Minute, func() bool { return q.Server.StoredIn(harness.StepStream) < before })
}
