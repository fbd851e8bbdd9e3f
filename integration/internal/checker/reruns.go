package checker

import (
	"net/http"
	"slices"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

// drawRerun generates an action that runs an acked job again. The rules treat the call as a publish of the job's copy.
func drawRerun(t *rapid.T, _ *messageStyle) action {
	agent, age := drawAgent(t), drawAge(t)
	return func(s *session) {
		d := s.pickSettled(age, func(_ *delivery, result api.Result) bool { return result == api.Ack })
		if d == nil {
			return
		}
		m, ok := s.claimRerun(d.Seq)
		if !ok {
			return
		}
		c, body := s.send(request{agent: agent, admin: true, method: http.MethodPost, path: s.path("/rerun"), body: encode(api.RerunRequest{Seq: d.Seq})})
		answer, _ := decode[api.Rerun](c, body)
		s.recordPublishes(c, &publish{call: c, request: c, message: m, seq: answer.Seq, rerunOf: d.Seq})
	}
}

// claimRerun returns the message of a job's copy. It refuses a second copy, and a job whose publish did not return its sequence.
// After an unknown outcome, the rules could otherwise not tell the jobs with one payload apart.
func (s *session) claimRerun(seq uint64) (m message, ok bool) {
	s.locked(func() {
		i := slices.IndexFunc(s.history.publishes, func(p *publish) bool {
			return p.seq == seq && p.outcome == confirmed && !p.duplicate && !p.event && !p.drill && p.rerunOf == 0
		})
		if ok = i >= 0 && !slices.Contains(s.rerun, seq); ok {
			m, s.rerun = s.history.publishes[i].message, append(s.rerun, seq)
		}
	})
	m.delay, m.ttl, m.maxWait, m.replace, m.plan = 0, 0, 0, false, ""
	if m.dedup != api.DedupUnfinished {
		m.dedup = api.DedupNone
	}
	return m, ok
}

// checkReruns checks that the original of each copy can have been done.
func (o *oracle) checkReruns() {
	for _, p := range o.publishes {
		if j := o.bySeq(p.rerunOf); j != nil && p.outcome == confirmed && !slices.Contains(o.possibleEndStates(j, p.to), api.JobDone) {
			o.report(promiseRerun, p.to, j, "was run again at %s, but was not done", formatMoment(p.to))
		}
	}
}
