package checker

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

// An event is recorded as a publish in the history of each queue that subscribes to it. Its answer names no job, and NATS copies it at
// any later time. So its job is never certain, but it is promised.

const (
	// sharedTopic reaches every queue that subscribes. Each of those also has topics of its own, which begin with its name.
	sharedTopic = "all"
	// eventWindow is how long the id of an event makes another one a duplicate.
	eventWindow = 2 * time.Minute
)

func drawEmit(t *rapid.T, st *messageStyle) action {
	agent, like := drawAgent(t), st.drawMessage(t)
	m := message{name: st.queue.name + like.name, key: like.key, kind: sharedTopic, event: true}
	if like.id != "" {
		m.id = "event-" + like.id
	}
	if !oneIn(t, 3) {
		m.kind, m.lock, m.limit = fmt.Sprint(st.queue.name, ".", oneOf(t, "created", "paid.late")), like.lock, like.limit
	}
	return func(s *session) { s.emit(agent, m) }
}

// emit stores an event, whose topic is the message's kind.
func (s *session) emit(agent int, m message) {
	headers := m.headers()
	delete(headers, api.HeaderKind)
	delete(headers, api.HeaderPriority)
	c, body := s.send(request{agent: agent, method: http.MethodPost, path: "/v1/events/" + m.kind, headers: headers, body: m.payload()})
	answer, _ := decode[api.Emitted](c, body)
	for _, subscriber := range s.sessions {
		if subscriber.queue.subscribes && (subscriber == s || m.kind == sharedTopic) {
			m.level, m.dedup = subscriber.queue.levels/2, api.DedupNone
			subscriber.recordPublishes(c, &publish{call: c, request: c, message: m, duplicate: answer.Duplicate})
		}
	}
}

// caughtUp reports whether a queue's status shows no event that waits or is lost.
func caughtUp(status api.QueueStatus) bool {
	return status.Subscription == nil || status.Subscription.Lag == 0 && status.Subscription.AgedOutAt.IsZero()
}

// checkEventIDs wants an event to be a duplicate exactly if another one has its tenant, topic and id within the window.
func (o *oracle) checkEventIDs() {
	for _, p := range o.publishes {
		if !p.event || p.outcome != confirmed || !o.isSingleTry(p.call) {
			continue
		}
		others := filter(o.publishes, func(other *publish) bool {
			return other != p && other.event && p.id != "" && other.id == p.id && other.key == p.key && other.kind == p.kind
		})
		mayHold := func(other *publish) bool { return other.outcome != refused && other.from <= p.to }
		holds := func(other *publish) bool {
			return other.outcome == confirmed && !other.duplicate && other.from <= p.from && p.to-other.from < eventWindow-o.drift() &&
				!windowBegunBefore(other, others)
		}
		switch {
		case p.duplicate && !slices.ContainsFunc(others, mayHold):
			o.report(promiseDuplicate, p.to, nil, "the event %s was dropped, but no other one has its id", p.name)
		case !p.duplicate && slices.ContainsFunc(others, holds):
			o.report(promiseIDOnce, p.to, nil, "the event %s was accepted, although another one had its id", p.name)
		}
	}
}

// windowBegunBefore reports whether a failed call can have opened the window of an event's id, so that it ends early.
func windowBegunBefore(p *publish, sameID []*publish) bool {
	return slices.ContainsFunc(sameID, func(other *publish) bool { return other.outcome != confirmed && other.from < p.from })
}

// checkEventOrder wants events to enter a queue in the order in which they were stored.
func (o *oracle) checkEventOrder(j *job) {
	for _, earlier := range o.jobs {
		if j.event && earlier.event && j.promised && earlier.promised && earlier.origin.to < j.origin.from && j.seq != 0 && earlier.seq > j.seq {
			o.report(promiseOrder, j.storedSpan().to, j, "entered the queue before the earlier event %v", earlier)
		}
	}
}
