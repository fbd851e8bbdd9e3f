package checker

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

func (s *session) path(rest string) string { return "/v1/queues/" + s.queue.name + rest }

// awaitUniqueTimestamp blocks until no other call has replaced one of the messages' ids in the current nanosecond.
// Agents distinguish the versions of a job by their timestamps, so two versions must not share one. Such a collision is
// only possible on a virtual clock.
func (s *session) awaitUniqueTimestamp(messages ...message) {
	for {
		now, taken := time.Now(), false
		s.locked(func() {
			// Drills make one call at a time, so they cannot collide.
			versions := filter(messages, func(m message) bool { return m.replace && !m.drill })
			taken = slices.ContainsFunc(versions, func(m message) bool { return s.replacedAt[m.key+"/"+m.id].Equal(now) })
			for _, m := range versions {
				if !taken {
					s.replacedAt[m.key+"/"+m.id] = now
				}
			}
		})
		if !taken {
			return
		}
		time.Sleep(time.Nanosecond)
	}
}

func (s *session) publish(agent int, m message) {
	s.awaitUniqueTimestamp(m)
	c, body := s.send(request{agent: agent, method: http.MethodPost, path: s.path("/messages"), headers: m.headers(), body: m.payload()})
	answer, _ := decode[api.Published](c, body)
	s.recordPublishes(c, &publish{call: c, request: c, message: m, duplicate: answer.Duplicate, seq: answer.Seq, handle: answer.Delayed})
}

// publishBatch publishes the messages in one request, and records a separate outcome for each message.
func (s *session) publishBatch(agent int, messages []message) {
	s.awaitUniqueTimestamp(messages...)
	var lines []string
	for _, m := range messages {
		lines = append(lines, encode(m.batchLine()))
	}
	c, body := s.send(request{agent: agent, method: http.MethodPost, path: s.path("/batch"), body: strings.Join(lines, "\n")})
	answers := decodeLines[api.BatchResult](c, body)
	if c.outcome == confirmed && len(answers) != len(messages) {
		c.outcome, c.status = unknown, 0
	}
	var publishes []*publish
	for i, m := range messages {
		p := &publish{call: new(*c), request: c, message: m, batchIndex: i}
		if c.outcome == confirmed {
			p.duplicate, p.seq, p.handle = answers[i].Duplicate, answers[i].Seq, answers[i].Delayed
			if answers[i].Error != nil {
				p.fail(answers[i].Error.Code)
			}
		}
		publishes = append(publishes, p)
	}
	s.recordPublishes(c, publishes...)
}

// recordPublishes adds a call and its publishes to the history. It also remembers when the last delayed job among them
// is due, unless that job's delay outlasts the run.
func (s *session) recordPublishes(c *call, publishes ...*publish) {
	s.record(c, func(h *history) {
		h.publishes = append(h.publishes, publishes...)
		for _, p := range publishes {
			if p.handle != "" && p.delay < longDuration {
				s.lastDue = p.from + p.delay
			}
		}
	})
}

// pull requests up to maxJobs jobs, keeps the deliveries for later settlement, and returns how many it received.
func (s *session) pull(agent, maxJobs int, wait, lease time.Duration) int {
	p := s.sendPull(request{agent: agent, wait: wait}, maxJobs, lease, "")
	s.record(p.call, func(h *history) {
		h.pulls = append(h.pulls, p)
		s.held = append(s.held, p.deliveries...)
	})
	return len(p.deliveries)
}

// ackAndPull acks a delivery in the request that pulls the next jobs, as a busy worker does. The leader can then record
// both at once. If the ack's outcome stays unknown, it repeats the ack alone.
func (s *session) ackAndPull(d *delivery, maxJobs int) {
	ack := intent{result: api.Ack}
	p := s.sendPull(request{agent: d.pull.agent, body: encode([]api.Settlement{{Token: d.Token, Result: api.Ack}})}, maxJobs, longDuration, "")
	st := p.settlementOf(d, ack)
	s.record(p.call, func(h *history) {
		h.pulls, d.settlements = append(h.pulls, p), append(d.settlements, st)
		s.held = append(s.held, p.deliveries...)
	})
	if st.outcome != confirmed {
		s.settleSince(st.began, p.agent, d, ack)
	}
}

// settlementOf returns the record of a settlement that was sent with the pull.
func (p *pull) settlementOf(d *delivery, in intent) *settlement {
	st := &settlement{call: new(*p.call), intent: in, began: p.from, receivedBy: p.to}
	if p.outcome == confirmed {
		st.answer = cmp.Or(p.failed[d.Token], api.StatusOK)
	}
	if st.answer == "" || st.answer == api.StatusUnavailable {
		st.outcome = unknown
	}
	return st
}

// sendPull sends a pull request and returns the result without adding it to the history. It appends extraQuery to the
// query string.
func (s *session) sendPull(req request, maxJobs int, lease time.Duration, extraQuery string) *pull {
	req.method, req.path = http.MethodPost, fmt.Sprintf("/v1/capsules/%s/pull?max=%d&wait=%s&lease=%s%s", cmp.Or(req.capsule, s.queue.name), maxJobs, req.wait, lease, extraQuery)
	c, body := s.send(req)
	p := &pull{call: c, lease: lease, failed: map[string]api.Status{}}
	type line struct {
		api.Delivery
		api.SettleFailed
	}
	var got []string
	for _, d := range decodeLines[line](c, body) {
		for _, r := range d.SettleFailed.SettleFailed {
			p.failed[r.Token] = r.Status
			got = append(got, fmt.Sprint("the ack of ", r.Token, " is ", r.Status))
		}
		if d.Token != "" {
			p.deliveries = append(p.deliveries, &delivery{Delivery: d.Delivery, pull: p})
			got = append(got, fmt.Sprintf("%s %d attempt %d/%d token %s", d.Payload(), d.Seq, d.Attempt, d.MaxAttempts, d.Token))
		}
	}
	c.summarise(got)
	return p
}

// crashWorker simulates a worker that opens a session, pulls jobs, and is killed before it settles them. If announce is
// true, the worker first tells the agent that it is stopping.
func (s *session) crashWorker(agent, maxJobs int, announce bool) {
	id, kill := s.openSession(agent)
	defer kill()
	if id == "" {
		return
	}
	p := s.sendPull(request{agent: agent, pinned: true}, maxJobs, longDuration, "&session="+id)
	if announce {
		c, _ := s.send(request{agent: agent, pinned: true, method: http.MethodPost, path: "/v1/session/" + id + "/stop"})
		s.record(c, func(*history) { p.announced = c.outcome == confirmed })
	}
	p.lostAt = s.now()
	s.record(p.call, func(h *history) { h.pulls = append(h.pulls, p) })
}

// settle acks, nacks, rejects, snoozes or extends a delivery. It retries at alternating agents until the outcome is
// known, as apps must. Each try of an ack sends a different output, so the job's stored output shows which try took
// effect.
func (s *session) settle(agent int, d *delivery, in intent) {
	if in.outlastTTL && s.expiresSoon(d) {
		in.delayed, in.delay = true, longDuration
	}
	s.settleSince(s.now(), agent, d, in)
}

// settleSince makes the tries of a settlement whose first try began at the given time.
func (s *session) settleSince(began moment, agent int, d *delivery, in intent) {
	s.retryUntil("a settlement gets an answer", func() bool {
		st := s.trySettling(request{agent: agent}, began, d, in)
		agent = 1 - agent
		return st.outcome == confirmed
	})
}

// trySettling makes one try of a settlement at the agent that req names. It adds the try to the history, and returns it.
func (s *session) trySettling(req request, began moment, d *delivery, in intent) *settlement {
	st := &settlement{intent: in, began: began}
	entry := api.Settlement{Token: d.Token, Result: in.result, Scope: in.scope, Pause: in.pause}
	if in.delayed {
		entry.Delay = in.delay.String()
	}
	if in.output {
		s.locked(func() {
			s.outputs++
			st.sentOutput = fmt.Sprint(s.outputs)
		})
		entry.Output = api.JSON(st.sentOutput)
	}
	req.method, req.path, req.body = http.MethodPost, "/v1/settle", encode([]api.Settlement{entry})
	var body []byte
	st.call, body, st.receivedBy = s.sendWithReceipt(req)
	if answer, _ := decode[api.SettleResponse](st.call, body); len(answer.Results) == 1 {
		st.answer = answer.Results[0].Status
		st.summarise([]string{string(st.answer)})
	}
	if st.answer == api.StatusUnavailable {
		st.outcome = unknown
	}
	s.record(st.call, func(*history) { d.settlements = append(d.settlements, st) })
	return st
}

// expiresSoon reports whether the delivered job's TTL ends during the run. It returns false if the job might be a
// retried dead letter, whose TTL is not promised, or a rerun, which lacks its original's TTL.
func (s *session) expiresSoon(d *delivery) (soon bool) {
	s.locked(func() {
		i := slices.IndexFunc(s.history.publishes, func(p *publish) bool { return p.payload() == string(d.Payload()) })
		if i < 0 {
			return
		}
		p := s.history.publishes[i]
		ttl := s.queue.ttlOf(p.message)
		soon = ttl > 0 && ttl < longDuration && (p.seq == d.Seq || !s.retried && !slices.Contains(s.rerun, p.seq))
	})
	return soon
}
