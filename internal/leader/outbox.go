package leader

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	// MaxSettle is the maximum number of settlements in one request to the leader.
	MaxSettle = 512
	// maxRequestsPerLane limits the requests in flight for each lane of the outbox. Settlements that arrive at the
	// limit are batched into a later request.
	maxRequestsPerLane = 4
	// settlementBytes is an upper bound on the encoded size of a settlement, without its strings. requestBytes is an
	// upper bound on the rest of a request.
	settlementBytes = 220
	requestBytes    = 1024
)

// outbox holds an agent's settlements (job results, such as acks and nacks) until the leader has answered them. Acks,
// rejects and all other results each have their own queue. That keeps failures from delaying acks, because the leader's
// answer to a failure can wait until a dead letter is stored.
type outbox struct {
	acks, rejects, others lane
	flushScheduled        bool
	answeredAt            time.Time // when the leader last confirmed settlements
}

// lane is a queue of job results that are waiting to be sent to the leader. It also counts its requests that are in
// flight.
type lane struct {
	waiting  []settleCall
	inFlight int
}

// settleCall holds the job results and the callback of one call of [Member.Settle]. If the results do not fit into one
// request, they are split over several settleCalls.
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

// popBatch dequeues as many [Member.Settle] calls as fit into one request of at most maxBytes. It returns those calls,
// and their job results as one list. At least one call must be queued.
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

// add queues job results to be sent to the leader. It splits them into parts that each fit into a request of at most
// maxBytes. The callback is called once, when all parts have been answered.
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

// fitSettlement returns an upper bound on the encoded size of a job's result. If the job's output or its log of steps
// would make that size exceed maxBytes, fitSettlement first removes that part from s.
func fitSettlement(s *queue.Settlement, maxBytes int) int {
	size := settlementBytes + len(s.Boot) + len(s.By) + len(s.Reason) + base64.StdEncoding.EncodedLen(len(s.Progress))
	output := base64.StdEncoding.EncodedLen(len(s.Output))
	if output > 0 && size+output > maxBytes {
		s.Output, s.OutputDropped = "", true
		output = 0
	}
	size += output
	if s.StepLog == nil {
		return size
	}
	log, _ := json.Marshal(s.StepLog) // cannot fail: strings and times
	if size+len(log) > maxBytes {
		s.StepLog = nil
		return size
	}
	return size + len(log)
}

// Settle sends settlements (job results, such as acks and nacks) to the leader, and retries until they are answered.
// The callback receives one status for each settlement. The member takes ownership of the slice.
func (m *Member) Settle(list []queue.Settlement, done func([]queue.Status)) {
	for i := range list {
		m.held.Settling(list[i].Seq, list[i].Delivery)
		m.attachProgress(&list[i])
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

// flushUpTo sends the queued job results to the leader. For each of the outbox's queues, it stops when that queue is
// empty or has the given number of requests in flight.
func (m *Member) flushUpTo(flights int) {
	for _, n := range []*lane{&m.outbox.acks, &m.outbox.others, &m.outbox.rejects} {
		most := flights
		if m.Leads() && n == &m.outbox.acks { // a request to the local leader is just a function call
			most = max(most, MaxSettle)
		}
		m.flushLane(n, most)
	}
}

// flushLane sends the lane's job results, until none is left or the lane has that many requests in flight.
func (m *Member) flushLane(n *lane, flights int) {
	// A leader in this process may answer synchronously that it is not ready, which puts the calls back. left keeps
	// the loop from sending them again.
	for left := len(n.waiting); left > 0 && len(n.waiting) > 0 && n.inFlight < flights && !m.closed; {
		calls, list := n.popBatch(m.w.MaxPayload() - requestBytes)
		n.inFlight++
		left -= len(calls)
		m.ask(Request{Settle: list}, func(a *Answer) { m.handleSettleAnswer(n, calls, len(list), a) }, nil)
	}
}

// handleSettleAnswer handles the leader's answer to a request with job results. It passes the statuses to the
// [Member.Settle] calls that made up the request, and stops tracking their jobs as in flight. The count argument is the
// number of results in the request. If the answer does not have that many statuses, the calls are sent again.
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

// resend puts unanswered job results back at the front of their queue in the outbox, and marks them as repeats. The
// failed request keeps counting as in flight during the retry delay, which slows that queue down. The results are split
// into requests afresh, because the server's max_payload might have shrunk.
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
