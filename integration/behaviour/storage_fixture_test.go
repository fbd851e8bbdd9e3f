//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// quietTries is how often the quiet tenant tries each thing.
const quietTries = 20

// starterQueue returns the queue of the file that init writes, under the name "q", with 2 MiB for each
// stream. The edits are pairs of old and new text.
func starterQueue(t *testing.T, edits ...string) string {
	t.Helper()
	file, err := os.ReadFile("../../cmd/internal/command/starter.yaml")
	if err != nil {
		t.Fatal(err)
	}
	text := regexp.MustCompile(`bytes: \d+[MG]iB`).ReplaceAllString("queues:\n"+harness.StarterQueue(t, string(file), "q"), "bytes: 2MiB")
	for edit := range slices.Chunk(edits, 2) {
		if !strings.Contains(text, edit[0]) {
			t.Fatalf("the file of init has no %q", edit[0])
		}
		text = strings.Replace(text, edit[0], edit[1], 1)
	}
	return text + "capsules: [{name: q, queues: [q], concurrency: 100}]\n"
}

// sharedQueue is a queue with a busy and a quiet tenant.
type sharedQueue struct {
	*testing.T
	agents   []*harness.Agent
	settings []harness.Settings
	restart  func(*testing.T, harness.Settings) *harness.Agent
	calls    int
}

func startShared(t *testing.T, url string, agents int, yaml string) *sharedQueue {
	q := &sharedQueue{T: t, restart: harness.StartAgent}
	for i := range agents {
		q.settings = append(q.settings, harness.Settings{ID: fmt.Sprint("agent", i), NATS: url, YAML: yaml})
		q.agents = append(q.agents, harness.StartAgent(t, q.settings[i]))
	}
	q.leader()
	return q
}

// agent returns each of the agents in turn.
func (q *sharedQueue) agent() *harness.Agent {
	q.calls++
	return q.agents[q.calls%len(q.agents)]
}

func (q *sharedQueue) leader() int {
	var status api.QueueStatus
	for _, a := range q.agents {
		harness.Eventually(q.T, "the queue has a leader", harness.Timeout, func() bool { return a.AdminCall("GET", "/v1/queues/q", "", &status) == nil })
	}
	return slices.IndexFunc(q.settings, func(s harness.Settings) bool { return s.ID == status.Leader })
}

// flood calls f before and after a change of leader. Each call must be enough to fill the store.
func (q *sharedQueue) flood(f func()) {
	f()
	i := q.leader()
	q.agents[i].Stop()
	q.agents[i] = q.restart(q.T, q.settings[i])
	q.leader()
	f()
}

// offer sends n messages of 40 kB for the busy tenant, and returns how many were accepted. Only its share may refuse them.
func (q *sharedQueue) offer(n int, path string, headers ...string) (accepted int) {
	q.Helper()
	for range n {
		a := q.agent()
		answer, text, err := a.Call(a.HTTP, "POST", path, make([]byte, 40_000), append(headers, api.HeaderKey, "busy")...)
		switch {
		case err == nil && answer.StatusCode < http.StatusMultipleChoices:
			accepted++
		case err != nil || answer.StatusCode != http.StatusTooManyRequests || a.DecodeError(answer, text).Reason != api.ReasonShare || !strings.Contains(string(text), "queue q"):
			q.Fatalf("%s: %s %v", path, text, err)
		}
	}
	return accepted
}

func (q *sharedQueue) publishBusy(n int, payload string) {
	q.agent().Batch("q", harness.BatchJobs(n, payload, harness.BatchJob{Key: "busy"})...)
}

func (q *sharedQueue) publishQuiet(headers ...string) (seqs []uint64) {
	q.Helper()
	for range quietTries {
		seqs = append(seqs, q.agent().Publish("q", strings.Repeat("x", 2500), append(headers, api.HeaderKey, "quiet")...).Seq)
	}
	return seqs
}

// work runs jobs until done says so, and returns how many runs each tenant had.
func (q *sharedQueue) work(handle func(*harness.Agent, api.Delivery) api.Settlement, done func(runs map[string]int) bool) map[string]int {
	q.Helper()
	runs := map[string]int{}
	for end := time.Now().Add(harness.Timeout); !done(runs); {
		if time.Now().After(end) {
			q.Fatalf("still not done after these runs: %v", runs)
		}
		a := q.agent()
		var results []api.Settlement
		for _, d := range a.App("q").Pull(10, 100*time.Millisecond) {
			s := handle(a, d)
			s.Token = d.Token
			results = append(results, s)
			runs[d.Key]++
		}
		if len(results) > 0 {
			a.Settle(results...)
		}
	}
	return runs
}

func always(s api.Settlement) func(*harness.Agent, api.Delivery) api.Settlement {
	return func(*harness.Agent, api.Delivery) api.Settlement { return s }
}

func ran(key string, n int) func(map[string]int) bool {
	return func(runs map[string]int) bool { return runs[key] >= n }
}

func (q *sharedQueue) tenant(key string) (tenant api.Tenant) {
	q.Helper()
	if err := q.agents[0].AdminCall("GET", "/v1/queues/q/keys/"+key, "", &tenant); err != nil {
		q.Fatal(err)
	}
	return tenant
}

func (q *sharedQueue) holding(key string, store api.Store) api.Holding {
	all := q.tenant(key).Storage
	return all[slices.IndexFunc(all, func(h api.Holding) bool { return h.Store == store })]
}

func (q *sharedQueue) isHeldBack(map[string]int) bool {
	return slices.ContainsFunc(q.tenant("busy").HeldBack, func(h api.HeldBack) bool { return h.Because == api.HeldByStorage })
}

// wantAtShare checks what an operator sees of the busy tenant, and that the given percentage of the store is free.
func (q *sharedQueue) wantAtShare(store api.Store, free int64, advice string) {
	q.Helper()
	h := q.holding("busy", store)
	if !h.AtShare || h.Used.Bytes*100 > h.Limit.Bytes*(100-free) || h.Limit.Count > 0 && h.Used.Count*100 > h.Limit.Count*(100-free) {
		q.Errorf("the busy tenant holds %+v, want its share and %d %% free", h, free)
	}
	for _, a := range q.agents {
		harness.Eventually(q.T, "the status names the tenant", harness.Timeout, func() bool { return a.HasWarning("tenant busy holds its share", advice) })
	}
}
