package checker

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

// An event is recorded as a publish in the history of each queue that subscribes to it. The response to an event
// identifies no job, and NATS can copy the event into the queue at any later time. The event's job is therefore never
// marked as certain, but only as promised.

const (
	// sharedTopic is the topic that all subscribing queues receive. Each of these queues also has private topics, which
	// begin with the queue's name.
	sharedTopic = "all"
	// eventWindow is how long after an event another event with the same id counts as a duplicate.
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

// emit sends the message as an event, with the message's kind as the topic. It records a publish in the history of
// every queue that subscribes to the topic.
func (s *session) emit(agent int, m message) {
	headers := m.headers()
	delete(headers, api.HeaderKind)
	delete(headers, api.HeaderPriority)
	c, body := s.send(request{agent: agent, method: http.MethodPost, path: "/v1/events/" + m.kind, headers: headers, body: m.payload()})
	answer, _ := decode[api.Emitted](c, body)
	subscribers := filter(s.sessions, func(other *session) bool { return other.queue.subscribes && (other == s || m.kind == sharedTopic) })
	mayMeetShare := slices.ContainsFunc(subscribers, func(other *session) bool { return other.queue.sharesStorage && other.queue.isBounded() })
	for _, subscriber := range subscribers {
		m.level, m.dedup = subscriber.queue.levels/2, api.DedupNone
		subscriber.recordPublishes(c, &publish{call: c, request: c, message: m, duplicate: answer.Duplicate, mayMeetShare: mayMeetShare})
	}
}

// caughtUp reports whether the queue's status shows that its subscription has no pending events and has lost none.
func caughtUp(status api.QueueStatus) bool {
	return status.Subscription == nil || status.Subscription.Lag == 0 && status.Subscription.AgedOutAt.IsZero()
}

// checkEventIDs checks that an event is reported as a duplicate if and only if another event within eventWindow has the
// same tenant, topic and id.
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

// windowBegunBefore reports whether an unconfirmed call with the same event id began before p. Such a call might have
// opened the id's dedup window, which would then end earlier than p suggests.
func windowBegunBefore(p *publish, sameID []*publish) bool {
	return slices.ContainsFunc(sameID, func(other *publish) bool { return other.outcome != confirmed && other.from < p.from })
}

// checkEventOrder checks that events enter a queue in the order in which they were stored.
func (o *oracle) checkEventOrder(j *job) {
	for _, earlier := range o.jobs {
		if j.event && earlier.event && j.promised && earlier.promised && earlier.origin.to < j.origin.from && j.seq != 0 && earlier.seq > j.seq {
			o.report(promiseOrder, j.storedSpan().to, j, "entered the queue before the earlier event %v", earlier)
		}
	}
}
