package leader

import (
	"encoding/base64"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// MaxSettle is the maximum number of settlements in one request to the leader.
	MaxSettle = 512
	// maxRequestsPerLane limits the requests in flight for each lane of the outbox. Settlements that arrive at the
	// limit are batched into a later request.
	maxRequestsPerLane = 4
	// settlementBytes is an upper bound on the encoded size of a settlement, without its strings. requestBytes is an
	// upper bound on the rest of a request.
	settlementBytes = 160
	requestBytes    = 1024
)

// outbox holds a member's settlements until the leader has answered them. Acks, rejects and other results use separate
// lanes, because the answer to a failure may wait for its dead letter, and acks must not be delayed by that.
type outbox struct {
	acks, rejects, others lane
	flushScheduled        bool
	answeredAt            time.Time // when the leader last confirmed settlements
}

// lane is a queue of settlements that are waiting to be sent, with a count of its requests in flight.
type lane struct {
	waiting  []settleCall
	inFlight int
}

// settleCall is one call of [Member.Settle], or a part of a call that was split to fit into requests.
type settleCall struct {
	list []queue.Settlement
	size int
	done func([]queue.Status)
}

func (o *outbox) laneOf(list []queue.Settlement) *lane {
	switch {
	case !slices.ContainsFunc(list, func(s queue.Settlement) bool { return s.Result != queue.Ack }):
		return &o.acks
	case list[0].Result == queue.Reject:
		return &o.rejects
	}
	return &o.others
}

// popBatch removes as many calls from the front of the lane as fit into one request of maxBytes. It returns the calls
// and their combined settlements. The lane must not be empty.
func (n *lane) popBatch(maxBytes int) (calls []settleCall, list []queue.Settlement) {
	list, maxBytes = slices.Clip(n.waiting[0].list), maxBytes-n.waiting[0].size
	count := 1
	for _, c := range n.waiting[1:] {
		if c.size > maxBytes || len(list)+len(c.list) > MaxSettle {
			break
		}
		list, maxBytes = append(list, c.list...), maxBytes-c.size
		count++
	}
	calls, n.waiting = n.waiting[:count:count], n.waiting[count:]
	if len(n.waiting) == 0 {
		n.waiting = nil
	}
	return calls, list
}

// add queues the settlements in list, split into parts that each fit into a request of maxBytes. done is called once,
// when all parts have been answered.
func (n *lane) add(list []queue.Settlement, maxBytes int, done func([]queue.Status)) {
	size, fit := 0, 0
	for fit < min(len(list), MaxSettle) {
		more := fitSettlement(&list[fit], maxBytes)
		if fit > 0 && size+more > maxBytes {
			break
		}
		size += more
		fit++
	}
	if fit == len(list) {
		n.waiting = append(n.waiting, settleCall{list, size, done})
		return
	}
	statuses, open := make([]queue.Status, len(list)), 2
	part := func(into []queue.Status) func([]queue.Status) {
		return func(answers []queue.Status) {
			copy(into, answers)
			open--
			if open == 0 {
				done(statuses)
			}
		}
	}
	n.waiting = append(n.waiting, settleCall{list[:fit], size, part(statuses[:fit])})
	n.add(list[fit:], maxBytes, part(statuses[fit:]))
}

// fitSettlement drops the job's output from s if s would exceed maxBytes with it. It returns an upper bound on the
// encoded size of s.
func fitSettlement(s *queue.Settlement, maxBytes int) int {
	size := settlementBytes + len(s.Boot) + len(s.By) + len(s.Reason)
	output := base64.StdEncoding.EncodedLen(len(s.Output))
	if output > 0 && size+output > maxBytes {
		s.Output, s.OutputDropped = "", true
		return size
	}
	return size + output
}

// Settle sends settlements to the leader, and retries until they are answered. done receives one status for each
// settlement. The member takes ownership of list.
func (m *Member) Settle(list []queue.Settlement, done func([]queue.Status)) {
	for i := range list {
		m.held.Settling(list[i].Seq, list[i].Delivery)
	}
	m.idle.reset(m.w.Now())
	m.outbox.laneOf(list).add(list, m.w.MaxPayload()-requestBytes, done)
	if !m.outbox.flushScheduled {
		m.outbox.flushScheduled = true
		m.w.Soon(m.flush)
	}
}

func (m *Member) flush() {
	m.outbox.flushScheduled = false
	m.flushUpTo(maxRequestsPerLane)
}

// flushUpTo sends the waiting settlements, until each lane is empty or has flights requests in flight.
func (m *Member) flushUpTo(flights int) {
	for _, n := range []*lane{&m.outbox.acks, &m.outbox.others, &m.outbox.rejects} {
		most := flights
		if m.Leads() && n == &m.outbox.acks { // a request to the local leader is just a function call
			most = max(most, MaxSettle)
		}
		// A leader in this process may answer synchronously that it is not ready, which puts the calls back. left keeps
		// the loop from sending them again.
		for left := len(n.waiting); left > 0 && len(n.waiting) > 0 && n.inFlight < most && !m.closed; {
			calls, list := n.popBatch(m.w.MaxPayload() - requestBytes)
			n.inFlight++
			left -= len(calls)
			m.ask(Request{Settle: list}, func(a *Answer) { m.handleSettleAnswer(n, calls, len(list), a) }, nil)
		}
	}
}

// handleSettleAnswer passes the statuses in a to the calls that made up the request, and releases their jobs. It
// resends the calls unless a has a status for each of the count settlements.
func (m *Member) handleSettleAnswer(n *lane, calls []settleCall, count int, a *Answer) {
	if a == nil || a.State == Wait || len(a.Statuses) != count {
		m.resend(n, calls)
		return
	}
	n.inFlight--
	m.outbox.answeredAt = m.w.Now()
	answers := a.Statuses
	for _, c := range calls {
		for i := range c.list {
			m.held.Settled(c.list[i].Seq, c.list[i].Delivery)
		}
		c.done(answers[:len(c.list)])
		answers = answers[len(c.list):]
	}
	m.flushUpTo(maxRequestsPerLane)
}

// resend puts unanswered calls back at the front of the lane n, marked as repeats. Their request keeps counting as in
// flight during the retry delay, which slows the lane down. The calls are split again, because the server's max_payload
// may have shrunk.
func (m *Member) resend(n *lane, calls []settleCall) {
	later := n.waiting
	n.waiting = nil
	for _, c := range calls {
		for i := range c.list {
			c.list[i].Again = true
		}
		n.add(c.list, m.w.MaxPayload()-requestBytes, c.done)
	}
	n.waiting = append(n.waiting, later...)
	m.w.After(m.retryDelay(), func() {
		n.inFlight--
		m.flushUpTo(maxRequestsPerLane)
	})
}
