package node

import (
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/jsonfield"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
)

// maxOutputDepth is the deepest JSON nesting that a job's output may have. It keeps the records and responses that
// embed the output parseable.
const maxOutputDepth = 1000

// settler passes the results of deliveries to the leaders of their queues. It implements [delivery.Leaders].
type settler struct{ node *Node }

// Queue queues the results of several jobs for their queue's leader; list[i] is the result of messages[i]. All jobs must
// belong to one queue. The results are sent with the next take, or by Flush. The callback receives one status for each job.
func (st settler) Queue(messages []*broker.Message, list []queue.Settlement, done func([]api.Status)) {
	s := st.node.Member(messages[0].Queue)
	if s == nil {
		done(slices.Repeat([]api.Status{api.StatusUnknown}, len(messages)))
		return
	}
	for i, m := range messages {
		settlement := &list[i]
		settlement.Seq, settlement.Delivery, settlement.Fence = m.Seq, tokenOf(m), m.Tenure.Fence()
		if settlement.Output != "" {
			st.boundOutput(m, settlement)
		}
		if settlement.Result == queue.Ack && st.node.StepLog != nil {
			settlement.StepLog = st.node.StepLog(m)
		}
	}
	s.Leave(func(m *leader.Member) { m.Settle(list, done) })
}

// Flush sends the queued results of the named queue.
func (st settler) Flush(queueName string) {
	if s := st.node.Member(queueName); s != nil {
		s.Post(func(*leader.Member) {})
	}
}

// settle is like Queue, but sends the results at once.
func (st settler) settle(messages []*broker.Message, list []queue.Settlement, done func([]api.Status)) {
	st.Queue(messages, list, done)
	st.Flush(messages[0].Queue)
}

func tokenOf(m *broker.Message) journal.Delivery { return journal.Delivery{Boot: m.Boot, Take: m.Take} }

// boundOutput drops a job's output from its ack if the output cannot be stored. That is the case if the queue keeps no
// history, or if the output is too large or too deeply nested. The job is still acknowledged.
func (st settler) boundOutput(m *broker.Message, settlement *queue.Settlement) {
	def, _ := st.node.Definition(m.Queue)
	size, server := int64(len(settlement.Output)), st.node.Client.MaxPayload()
	var why string
	switch {
	case def.History == nil:
		why = "the queue keeps no history; set history to keep outputs"
	case size > def.History.MaxOutput:
		why = "it is larger than history.max_output"
	case server > 0 && size > server/2: // it is sent as base64, along with other settlements
		why = "the output is larger than half of the NATS server's max_payload"
	case jsonfield.Deeper([]byte(settlement.Output), maxOutputDepth):
		why = "it is nested too deeply"
	default:
		return
	}
	settlement.Output, settlement.OutputDropped = "", def.History != nil
	if note := st.node.Group.Pending(m.Queue); note != "" {
		why += ". " + note
	}
	st.node.Counters.OutputsDropped.Add(m.Queue, "")
	st.node.Throttled.Warn("a job's output was dropped: "+why, "queue", m.Queue, "seq", m.Seq, "bytes", size)
}

// Finish acknowledges a batch of jobs of one queue.
func (st settler) Finish(list []*broker.Message, settlements []queue.Settlement, done func([]api.Status)) {
	st.settle(list, settlements, done)
}

// Return ends a delivery without acknowledging the job, which goes back to its queue unless the app rejected it.
func (st settler) Return(m *broker.Message, settlement queue.Settlement, done func(api.Status)) {
	if !settlement.Said && (settlement.Result == queue.Lost || settlement.Result == queue.Unused || settlement.Result == queue.TimedOut) {
		settlement.By = st.node.Client.Boot()
	}
	st.logReturn(m, &settlement)
	st.settle([]*broker.Message{m}, []queue.Settlement{settlement}, func(answers []api.Status) {
		if answers[0] == api.StatusOK && settlement.Result != queue.Reject {
			st.node.Counters.Returned.Add(1)
		}
		done(answers[0])
	})
}

// logReturn logs a rate-limited warning if a delivery ended in a way that operators should know about, such as a
// timeout, a crash or a failed last attempt.
func (st settler) logReturn(m *broker.Message, settlement *queue.Settlement) {
	warn := func(sentence string, more ...any) {
		st.node.Throttled.Warn(sentence, append([]any{"queue", m.Queue, "seq", m.Seq, "key", m.Key, "attempt", m.Attempt}, more...)...)
	}
	switch {
	case settlement.Result == queue.TimedOut && settlement.Crashed:
		warn("a job reached its timeout while its worker was blocked: the attempt is lost", "error", settlement.Reason)
	case settlement.Result == queue.TimedOut:
		warn("a job reached its timeout: the attempt has failed", "error", settlement.Reason)
	case settlement.Crashed:
		warn("a worker's session ended while it held a job: the attempt is lost")
	case settlement.Stop == queue.WorkerStop:
		warn("a worker stopped before it had finished a job: give workers a longer grace period at shutdown")
	case settlement.WholeQueue:
		warn("the queue is snoozed: no job starts until the delay is over", "delay", settlement.Delay.String())
	case settlement.WholeKey:
		warn("a tenant is snoozed: none of its jobs starts until the delay is over", "delay", settlement.Delay.String())
	case settlement.Result == queue.Nack && m.Attempt == m.MaxAttempts && settlement.Delay > 0:
		warn("a job asked for a later retry on its last attempt. No attempts are left, so it is not retried: use a snooze to wait without using an attempt")
	case settlement.Result == queue.Nack && m.Attempt == m.MaxAttempts:
		warn("a job failed its last attempt, and is not retried")
	}
}

// Progress forwards the progress report of a running job to the queue's leader.
func (st settler) Progress(m *broker.Message, progress api.JSON) {
	p := leader.Progress{Seq: m.Seq, Delivery: tokenOf(m), Value: []byte(progress)}
	st.node.Member(m.Queue).Post(func(member *leader.Member) { member.Report(p) })
}
