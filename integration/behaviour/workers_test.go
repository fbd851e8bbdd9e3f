//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func listWorkers(a *harness.Agent) []api.Worker {
	a.T.Helper()
	var list api.WorkerList
	if err := a.AdminCall("GET", "/v1/workers", "", &list); err != nil {
		a.T.Fatal(err)
	}
	return list.Workers
}

func TestEachWorkerHasItsOwnCounts(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, harness.ScheduledQueue, 2)
		a := fleet[1]
		a.Session() // an idle worker that names no process
		session, err := harness.ClientOf(a.Socket).Session(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close()
		a.Publish("jobs", "", api.HeaderTimeout, "1s")
		a.Batch("jobs", harness.BatchJobs(7, "", harness.BatchJob{})...)
		app := a.App("main")
		app.Query = "&lease=5s&session=" + session.ID
		held := app.Hold(7) // the first times out, and the last loses its lease
		a.App("main").Hold(1)
		time.Sleep(2 * time.Second)
		for i, s := range []api.Settlement{{Result: api.Ack}, {Result: api.Ack}, {Result: api.Ack}, {Result: api.Nack}, {Result: api.Reject}, {Result: api.Snooze, Delay: "1h"}} {
			a.SettleOne(held[i], s)
			a.SettleOne(held[i], s) // a repeat must not count
		}
		time.Sleep(4 * time.Second)
		var got []string
		for _, w := range listWorkers(a) {
			got = append(got, fmt.Sprint(w.PID, w.NoSession, w.Running, w.Acks, w.Failures))
		}
		harness.Equal(t, "the workers", strings.Join(got, ", "), fmt.Sprintf("0 false 0 0 0, 0 true 1 0 0, %d false 0 2 4", os.Getpid()))
		harness.Equal(t, "workers at the other agent", len(listWorkers(fleet[0])), 0)
		session.Close()
		harness.Eventually(t, "the worker leaves the list", harness.Timeout, func() bool { return len(listWorkers(a)) == 2 })
	})
}

func TestACancelledJobIsListedUntilItsHandlerEnds(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, harness.ScheduledQueue, 1)
		a := fleet[0]
		app, session := a.SessionApp("main")
		app.Query += "&lease=5s"
		a.Batch("jobs", harness.BatchJobs(120, "", harness.BatchJob{})...)
		oldest := app.Hold(120)[0]
		a.Publish("jobs", "", api.HeaderKey, "acme", api.HeaderID, "stuck", api.HeaderKind, "report")
		stuck, started := app.Hold(1)[0], time.Now()
		a.MustRun("cancel", "jobs", "--id", "stuck")
		session.AwaitRevoked(t, stuck, api.RevokedCancelled)
		w := listWorkers(a)[0]
		harness.Equal(t, "the jobs", fmt.Sprint(w.Running, len(w.Jobs), w.Jobs[0].Seq, w.Jobs[1].Seq), fmt.Sprint(121, 100, stuck.Seq, oldest.Seq))

		time.Sleep(10 * time.Second)
		a.SettleOne(stuck, api.Settlement{Result: api.Extend})
		w = listWorkers(a)[0]
		harness.Equal(t, "failures", w.Failures, 120)
		harness.Equal(t, "the jobs after their leases", fmt.Sprint(w.Jobs), fmt.Sprint([]api.WorkerJob{{
			Queue: "jobs", Seq: stuck.Seq, Key: "acme", ID: "stuck", Kind: "report", Attempt: 1, RunningSeconds: time.Since(started).Seconds(), Revoked: api.RevokedCancelled,
		}}))
		a.SettleOne(stuck, api.Settlement{Result: api.Nack})
		harness.Equal(t, "jobs after the handler has ended", listWorkers(a)[0].Running, 0)
	})
}

func TestASessionRefusesABadHostOrPID(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, harness.ScheduledQueue, 1)
		for _, header := range [][]string{{api.HeaderHost, "%zz"}, {api.HeaderHost, strings.Repeat("h", 256)}, {api.HeaderPID, "-1"}, {api.HeaderPID, "4294967296"}} {
			request, _ := http.NewRequestWithContext(t.Context(), "GET", "http://agent/v1/session", nil)
			request.Header.Set(header[0], header[1])
			answer, err := fleet[0].HTTP.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			answer.Body.Close()
			harness.Equal(t, fmt.Sprint(header), answer.StatusCode, http.StatusBadRequest)
		}
	})
}
