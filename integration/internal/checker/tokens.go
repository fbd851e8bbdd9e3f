package checker

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const repeatingTenant = "repeating"

// repeatTokens publishes several jobs with one id, each under a token of its own, and repeats each publish at the other
// agent. One of the jobs enters the queue before its repeat.
func (s *session) repeatTokens() {
	const brief = 20 * time.Millisecond
	for _, delay := range []time.Duration{0, brief, longDuration} {
		first, repeat := s.drillMessage(repeatingTenant), s.drillMessage(repeatingTenant)
		for _, m := range []*message{&first, &repeat} {
			m.id, m.dedup, m.once, m.delay = "task", api.DedupNone, first.name, delay
		}
		s.publish(s.drill.agent, first)
		if delay == brief {
			time.Sleep(2 * brief)
		}
		s.publishBatch((s.drill.agent+1)%Agents, []message{repeat})
	}
	s.cancel(s.drill.agent, selector{key: new(repeatingTenant)}, false) // makes room in a small queue
}

// checkTokens checks that a publish with a token is a duplicate if, and only if, an earlier one has stored a job under
// that token.
func (o *oracle) checkTokens() {
	for _, p := range o.publishes {
		if p.once == "" || p.outcome != confirmed || !o.isSingleTry(p.call) {
			continue
		}
		others := filter(o.jobs, func(j *job) bool {
			return j.publish != p && j.parent == nil && j.key == p.key && j.once == p.once && j.origin.from <= p.to
		})
		holds := func(j *job) bool {
			return j.certain && j.origin.to < p.from && !o.mayForgetIDs(span{j.origin.from, p.to})
		}
		if p.duplicate && len(others) == 0 {
			o.report(promiseToken, p.to, nil, "%s was dropped as a duplicate, although no job has its token", p.name)
		} else if !p.duplicate && slices.ContainsFunc(others, holds) {
			o.report(promiseToken, p.to, nil, "%s was accepted, although %v had its token", p.name, others)
		}
	}
}
