package integration

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/scaletest"
)

// termsOf counts how often these agents have begun to lead.
func termsOf(agents ...*agent) (n int) {
	for _, a := range agents {
		n += strings.Count(a.errs.String(), "this agent leads the queue")
	}
	return n
}

// highWaterMiB returns the most memory that an agent has had resident.
func highWaterMiB(a *agent) int {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.cmd.Process.Pid))
	found := regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(text)
	if found == nil {
		a.t.Skip("this system does not tell the memory of a process")
	}
	kib, _ := strconv.Atoi(string(found[1]))
	return kib >> 10
}

func TestFloodOfExpiredJobs(t *testing.T) {
	slow(t)
	t.Parallel()
	yaml := strings.Replace(journalYAML, "name: q", "name: q, priority_levels: 2, ttl: 1s", 1)
	s := newJournalScene(t, "", yaml)
	s.agent.publish("q", "urgent", "Fairlead-Priority", "0", "Fairlead-TTL", "1h")
	s.agent.stop()
	const small = 20_000
	jobs := often(scaletest.Size(200_000), small)
	s.server.flood(jobs, func(int) string { return "fl.q.q.p1._" }, strconv.Itoa)
	time.Sleep(time.Second) // the ttl
	lead := startAgent(t, s.settings)
	eventually(t, "the first agent leads", patience, func() bool { return termsOf(lead) == 1 })
	member := startAgent(t, settings{id: "b", nats: s.server.url, yaml: yaml})
	app, began := member.app("c"), time.Now()
	equal(t, "urgent jobs", len(app.pull(64, patience)), 1)
	urgent := time.Since(began)
	member.publish("q", "last", "Fairlead-Priority", "1", "Fairlead-TTL", "1h")
	equal(t, "jobs behind the flood", len(app.pull(64, patience)), 1)
	scaletest.Report(t, "the urgent job took %d ms, the flood %d ms", urgent.Milliseconds(), time.Since(began).Milliseconds())
	if jobs > small { // a small flood is over too soon to compare
		equal(t, "it came early", urgent < time.Since(began)/2, true)
	}
	equal(t, "it met the target", urgent <= shared(250*time.Millisecond), true)
	equal(t, "terms", termsOf(lead, member), 1)
}

func TestFloodOfRejects(t *testing.T) {
	benchmarkOnly(t)
	jobs := scaletest.Size(50_000)
	yaml := "queues: [{name: q}]\ncapsules: [{name: c, queues: [q], concurrency: 60000, lease: 10m}]\n"
	s := newJournalScene(t, "", yaml)
	s.finish(1)
	member := startAgent(t, settings{id: "b", nats: s.server.url, yaml: yaml})
	s.server.flood(jobs+1, func(int) string { return "fl.q.q.d._" }, strconv.Itoa)
	bystander := member.app("c").hold(1)[0]
	batches := make([][]api.Settlement, jobs/1000)
	for i := range batches {
		for _, d := range member.app("c").hold(1000) {
			batches[i] = append(batches[i], api.Settlement{Token: d.Token, Result: api.Reject})
		}
	}
	var apps sync.WaitGroup
	defer apps.Wait()
	for _, batch := range batches {
		apps.Go(func() { member.settle(batch...) })
	}
	letters := func() int {
		var state struct{ Messages int }
		_ = json.Unmarshal(s.request("$JS.API.STREAM.INFO.FL_DEAD_q", nil)["state"], &state) // unreadable counts as none
		return state.Messages
	}
	eventually(t, "the flood has begun", patience, func() bool { return letters() > 0 })
	began := time.Now()
	equal(t, "the bystander's ack", member.say(bystander, api.Settlement{Result: api.Ack}), api.StatusOK)
	scaletest.Report(t, "the ack took %d ms, and came after %d dead letters", time.Since(began).Milliseconds(), letters())
	equal(t, "it passed the flood", letters() < jobs/4, true)
}

func TestFloodOfRetries(t *testing.T) {
	benchmarkOnly(t)
	s := newJournalScene(t, "", journalYAML)
	for range scaletest.Size(40) {
		s.backOff(s.agent, 5000, "connection refused")
	}
	first := highWaterMiB(s.agent)
	equal(t, "terms", termsOf(s.agent), 1)
	s.failOver()
	second := highWaterMiB(s.agent)
	scaletest.Report(t, "the leader took %d MiB, its successor %d", first, second)
	equal(t, "both stay under 200 MiB", max(first, second) < 200, true)
}
