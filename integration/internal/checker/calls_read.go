package checker

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// longWait is a timeout for lookups that is longer than any run. A lookup with this timeout therefore returns only
// because its jobs have ended.
const longWait = 5 * time.Minute

func (s selector) query() url.Values {
	query := url.Values{}
	if s.key != nil {
		query.Set("key", *s.key)
	}
	if s.id != "" {
		query.Set("id", s.id)
	}
	return query
}

// lookUp reads the jobs with the target's sequence or id, and records the call. If wait is positive, the agent waits
// that long for the jobs to end.
func (s *session) lookUp(agent int, target selector, wait time.Duration) *read {
	path, query := s.path("/jobs"), target.query()
	if target.seq != 0 {
		path = fmt.Sprint(path, "/", target.seq)
	}
	if wait > 0 {
		query.Set("wait", wait.String())
	}
	c, body := s.send(request{agent: agent, method: http.MethodGet, path: strings.TrimSuffix(path+"?"+query.Encode(), "?"), wait: wait})
	r := &read{call: c, target: target, complete: true}
	if target.seq == 0 {
		answer, _ := decode[api.JobList](c, body)
		r.jobs = answer.Jobs
	} else if r.jobs = decodeLines[api.Job](c, body); c.code == api.CodeUnknownJob {
		c.outcome = confirmed
	}
	return s.recordRead(r)
}

// list lists the jobs that match the target and the state, and records the call. It requests a single page, which is
// large enough for all jobs of a script.
func (s *session) list(agent int, target selector, state api.JobState) *read {
	query := target.query()
	query.Set("max", fmt.Sprint(api.MaxJobsPage))
	if state != "" {
		query.Set("state", string(state))
	}
	c, body := s.send(request{agent: agent, method: http.MethodGet, path: s.path("/jobs?" + query.Encode())})
	answer, _ := decode[api.JobList](c, body)
	return s.recordRead(&read{call: c, target: target, state: state, jobs: answer.Jobs})
}

func (s *session) listDead(agent int) *read {
	c, body := s.send(request{agent: agent, admin: true, method: http.MethodGet, path: s.path("/dead?max=1000")})
	answer, _ := decode[api.DeadList](c, body)
	r := &read{call: c, state: api.JobDead}
	for _, letter := range answer.Dead {
		r.jobs = append(r.jobs, api.Job{Seq: letter.Seq, ID: letter.ID, Kind: letter.Kind, Key: letter.Key, Priority: letter.Priority, State: api.JobDead, Attempt: letter.Attempts})
	}
	return s.recordRead(r)
}

func (s *session) recordRead(r *read) *read {
	var found []string
	for _, j := range r.jobs {
		found = append(found, describe(j))
	}
	r.summarise(found)
	s.record(r.call, func(h *history) { h.reads = append(h.reads, r) })
	return r
}

func describe(j api.Job) string {
	words := []string{j.Key + "/" + j.ID, j.Delayed}
	if j.Seq != 0 {
		words = append(words, fmt.Sprint(j.Seq))
	}
	return strings.Join(strings.Fields(strings.Join(append(words, string(j.State), string(j.Output)), " ")), " ")
}

func (s *session) readStatus(agent int) (api.QueueStatus, bool) {
	c, body := s.send(request{agent: agent, method: http.MethodGet, path: s.path("")})
	status, ok := decode[api.QueueStatus](c, body)
	c.summarise([]string{describeCounts(status)})
	s.record(c, func(*history) {})
	return status, ok
}

func describeCounts(q api.QueueStatus) string {
	return fmt.Sprintf("%d waiting, %d in flight, %d delayed, %d dead, led by %s", q.Waiting, q.InFlight, q.Delayed, q.Dead, q.Leader)
}

func isCostBudget(b api.Budget) bool { return b.Name == api.HeldByCostRate }

// readPlan reads a tenant's plan and records the result. It uses the tenant's profile endpoint if profile is true, and
// the weight endpoint otherwise. An agent knows an assigned plan without asking the leader, so only the profile shows
// whether the leader applies the plan.
func (s *session) readPlan(agent int, key string, profile bool) {
	if !s.queue.plans {
		return
	}
	path := s.tenantPath(selector{key: &key}, "weight")
	if profile {
		path = s.path("/keys/" + key)
	}
	c, body := s.send(request{agent: agent, admin: true, method: http.MethodGet, path: path})
	answer, ok := decode[struct {
		Plan    string
		Budgets []api.Budget
	}](c, body)
	var paid *int64
	for _, b := range filter(answer.Budgets, isCostBudget) {
		paid = new(b.Most - b.Left)
	}
	s.record(c, func(h *history) {
		if ok {
			h.planReads = append(h.planReads, &planRead{call: c, key: key, plan: strings.TrimPrefix(answer.Plan, "default"), paid: paid})
		}
	})
}
