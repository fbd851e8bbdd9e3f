package checker

import (
	"fmt"
	"net/http"
	"slices"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

// drawRerun generates an action that runs acked jobs again. The rules treat the call as a publish of their copies. With an
// odd age, it copies that job and up to two later ones in a batch, as fairlead rerun --all does.
func drawRerun(t *rapid.T, _ *messageStyle) action {
	agent, age := drawAgent(t), drawAge(t)
	return func(s *session) {
		if age%2 == 1 {
			s.rerunBatch(agent, s.claimReruns(age, max(age-1, 0), max(age-2, 0)))
			return
		}
		for _, p := range s.claimReruns(age) {
			c, body := s.send(request{agent: agent, admin: true, method: http.MethodPost, path: s.path("/rerun"), body: encode(api.RerunRequest{Seq: p.rerunOf})})
			answer, _ := decode[api.Rerun](c, body)
			p.call, p.request, p.seq = c, c, answer.Seq
			s.recordPublishes(c, p)
		}
	}
}

// rerunBatch sends the copies in one request, and records a separate outcome for each.
func (s *session) rerunBatch(agent int, copies []*publish) {
	if len(copies) == 0 {
		return
	}
	batch := api.RerunBatch{Token: fmt.Sprint("run-", copies[0].rerunOf)}
	for _, p := range copies {
		batch.Seqs = append(batch.Seqs, p.rerunOf)
	}
	c, body := s.send(request{agent: agent, admin: true, method: http.MethodPost, path: s.path("/rerun/batch"), body: encode(batch)})
	answer, _ := decode[api.Reruns](c, body)
	for i, p := range copies {
		p.call, p.request, p.batchIndex = new(*c), c, i
		for _, made := range answer.Jobs {
			if made.Of == p.rerunOf {
				p.seq, p.duplicate = made.Seq, made.Duplicate
			}
		}
		for _, failed := range answer.Failed {
			if failed.Seq == p.rerunOf {
				p.fail(failed.Error.Code)
			}
		}
	}
	s.recordPublishes(c, copies...)
}

// claimReruns returns the unsent copies of the acked jobs with these ages. It leaves out those that claimRerun refuses.
func (s *session) claimReruns(ages ...int) (copies []*publish) {
	for _, age := range ages {
		d := s.pickSettled(age, func(_ *delivery, result api.Result) bool { return result == api.Ack })
		if d == nil {
			continue
		}
		if m, ok := s.claimRerun(d.Seq); ok {
			copies = append(copies, &publish{message: m, rerunOf: d.Seq})
		}
	}
	return copies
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
