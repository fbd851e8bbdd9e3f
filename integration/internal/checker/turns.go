package checker

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Scripts and pipelines publish only so many jobs, so a job that starves still runs in the end. After them, one tenant
// therefore publishes for as long as another tenant's job waits.
const (
	promiseTurn      = "a due job that nothing holds starts within a bounded number of turns"
	promiseSpareSlot = "a tenant whose jobs hang leaves a slot free"
	promiseSlowStart = "a tenant whose jobs hang gets half of the slots"

	// busyBacklog is how many jobs the busy tenant keeps waiting. Even in order of arrival, only those can go first.
	busyBacklog = 2
	// maxTurns adds the starts that can pass before the leader knows of a job, or while its tenant repays a debt.
	maxTurns = busyBacklog + 10
	// hangingSlots is the size of the worker whose jobs hang.
	hangingSlots = 4
	// undeclaredLinger is how long a worker that declares no slots leaves the fleet's size unknown, with a margin.
	undeclaredLinger = 8 * time.Second
)

// publishAs publishes an empty job, and returns its sequence. That is 0 if the queue refuses the job.
func (s *pipelineRun) publishAs(key string) uint64 {
	headers := map[string]string{api.HeaderKey: key, api.HeaderTTL: longDuration.String(), api.HeaderTimeout: longDuration.String()}
	published, _ := decode[api.Published](s.insist(request{method: http.MethodPost, path: s.path("/messages"), headers: headers}))
	return published.Seq
}

func (s *pipelineRun) pullOne(extraQuery string, headers map[string]string) []api.Delivery {
	path := "/v1/capsules/" + s.queue.name + "/pull?max=1&wait=500ms" + extraQuery
	return decodeLines[api.Delivery](s.insist(request{method: http.MethodPost, path: path, headers: headers}))
}

func (s *pipelineRun) end(d api.Delivery, how api.Settlement) {
	how.Token = d.Token
	s.insist(request{method: http.MethodPost, path: "/v1/settle", body: encode([]api.Settlement{how})})
}

// countTurns counts the busy tenant's starts before a new job of another tenant starts, and before that job resumes.
func (s *pipelineRun) countTurns() {
	waiting := 0
	refill := func() {
		for waiting < busyBacklog && s.publishAs("busy") != 0 {
			waiting++
		}
	}
	refill()
	probe, turns := s.publishAs("probe"), 0
	for ends := []api.Settlement{{Result: api.Snooze, Delay: "0s"}, {Result: api.Ack}}; probe != 0 && len(ends) > 0; refill() {
		got := s.pullOne("", nil)
		switch {
		case len(got) == 0:
			return // the other rules judge why nothing starts
		case got[0].Seq == probe:
			s.end(got[0], ends[0])
			ends, turns = ends[1:], 0
			continue
		}
		s.end(got[0], api.Settlement{Result: api.Ack})
		waiting--
		if turns++; turns > maxTurns {
			j, ok := decode[api.Job](s.insist(request{admin: true, method: http.MethodGet, path: s.path(fmt.Sprint("/jobs/", probe))}))
			if ok && isStarving(j) {
				s.addFinding(finding{promise: promiseTurn, text: fmt.Sprintf("%s still waits after %d starts of another tenant", describe(j), turns)})
			}
			return
		}
	}
}

func isStarving(j api.Job) bool { return j.State == api.JobWaiting && j.HeldBack == nil }

// hang lets the busy tenant's jobs hang on a worker that declares its slots. It checks that one slot stays free, or
// half of them with the slow start, and that the jobs which wait say why.
func (s *pipelineRun) hang() {
	if !s.queue.keepsSpareSlots() || s.queue.isBounded() {
		return
	}
	time.Sleep(undeclaredLinger)
	ctx, closeSession := context.WithCancel(s.ctx)
	defer closeSession()
	id, ok := s.openSession(ctx)
	if !ok {
		return
	}
	// The busy tenant's earlier jobs may have earned it trust, so the slow start is tried on a new tenant.
	key := "busy"
	if s.queue.startsSlowly() {
		key = "newcomer"
	}
	for range hangingSlots + 1 {
		s.publishAs(key)
	}
	var hanging []api.Delivery
	offerWorker := func() {
		for len(hanging) < hangingSlots {
			got := s.pullOne("&session="+id, map[string]string{api.HeaderSlots: strconv.Itoa(hangingSlots)})
			if len(got) == 0 {
				return
			}
			hanging = append(hanging, got...)
		}
	}
	offerWorker()
	own := len(slices.DeleteFunc(slices.Clone(hanging), func(d api.Delivery) bool { return d.Key != key }))
	switch {
	case own == hangingSlots:
		s.addFinding(finding{promise: promiseSpareSlot, text: fmt.Sprintf("one tenant holds all %d slots", hangingSlots)})
	case own > hangingSlots/2 && s.queue.startsSlowly():
		s.addFinding(finding{promise: promiseSlowStart, text: fmt.Sprintf("a new tenant holds %d of %d slots", own, hangingSlots)})
	case len(hanging) < hangingSlots:
		s.explainWaits(0, offerWorker)
	}
	for _, d := range hanging {
		s.end(d, api.Settlement{Result: api.Ack})
	}
}

// openSession opens a session at the first agent, which lasts until ctx ends.
func (s *pipelineRun) openSession(ctx context.Context) (id string, ok bool) {
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://fairlead/v1/session", nil) // cannot fail: the URL is valid

	req.Close = true // or net/http would read on after the body is closed
	answer, err := s.apps[0].Do(req)
	if err != nil {
		return "", false
	}
	context.AfterFunc(ctx, func() { _ = answer.Body.Close() })
	var first struct {
		Session string `json:"session"`
	}
	line, err := bufio.NewReader(answer.Body).ReadBytes('\n')
	ok = err == nil && json.Unmarshal(line, &first) == nil
	return first.Session, ok
}
