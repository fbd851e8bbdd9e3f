//go:build long

package recovery

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const lockedQueue = "queues: [{name: q, history: 1h, timeout: 5m}]\ncapsules: [{name: q, queues: [q]}]\n"

// killBetweenWrites leaves a journal whose last record acks the job "report", which the history lacks. The job "next" waits for
// that job's lock. It returns the killed leader.
func killBetweenWrites(t *testing.T, server *harness.NATSServer) *harness.Agent {
	proxy := server.CallProxy()
	a := harness.StartAgent(t, harness.Settings{NATS: proxy.URL, YAML: lockedQueue})
	a.Submit("report", api.HeaderLock, "doc")
	a.Submit("next", api.HeaderLock, "doc")
	d := a.App("q").Hold(1)[0]
	time.Sleep(3 * time.Second) // the leader has heard the fleet, so the two writes overlap
	nc := server.Connect()
	records, err := nc.SubscribeSync("fl.j.q")
	harness.Equal(t, "subscribing", errors.Join(err, nc.Flush()), nil)
	proxy.Arm(harness.CallFault{Kind: "fl.history.q", Number: 1, Dropped: true})
	go func() { // the kill ends the request
		request, _ := http.NewRequestWithContext(context.Background(), http.MethodPost, "http://agent/v1/messages/"+d.Token+"/ack", nil)
		if response, err := a.Client().Do(request); err == nil {
			_ = response.Body.Close()
		}
	}()
	harness.Eventually(t, "the journal gets the ack", harness.Timeout, func() bool {
		record, err := records.NextMsg(time.Second)
		return err == nil && strings.Contains(string(record.Data), `"acked"`)
	})
	a.Kill()
	proxy.Disarm()
	return a
}

func wantTheReportDone(t *testing.T, a *harness.Agent) {
	t.Helper()
	var list api.JobList
	harness.Eventually(t, "the history answers", harness.Timeout, func() bool { return a.AdminCall("GET", harness.JobsPath+"?state=done", "", &list) == nil })
	if len(list.Jobs) != 1 || list.Jobs[0].ID != "report" || list.Jobs[0].Attempt != 1 {
		t.Errorf("the history has %+v, want the report after one attempt", list.Jobs)
	}
}

func TestARestoredEndSurvivesARollback(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server, released := harness.StartNATS(t), harness.ReleasedAgent(t, harness.PreviousRelease)
	killBetweenWrites(t, server)
	successor := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: lockedQueue})
	wantTheReportDone(t, successor)
	successor.Stop()
	wantTheReportDone(t, harness.StartAgent(t, harness.Settings{NATS: server.URL, Binary: released, YAML: lockedQueue}))
}

func TestARollbackRightAfterAKillRunsNoAckedJobAgain(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server, released := harness.StartNATS(t), harness.ReleasedAgent(t, harness.PreviousRelease)
	killBetweenWrites(t, server)
	app := harness.StartAgent(t, harness.Settings{NATS: server.URL, Binary: released, YAML: lockedQueue}).App("q")
	harness.Equal(t, "the next job", app.Take(1, 1)[0].ID, "next")
	app.WantEmpty()
}

func TestABackupBetweenTheTwoWritesHasTheEnd(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	dir := backupOf(killBetweenWrites(t, harness.StartNATS(t)))
	elsewhere := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: lockedQueue}
	restoreWith(t, elsewhere, dir)
	wantTheReportDone(t, harness.StartAgent(t, elsewhere))
}
