package delivery

import (
	"regexp"
	"time"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/queue"
)

// A job of an unknown kind is put off for a tenth of its age, within these bounds.
const (
	minPutOff = time.Second
	maxPutOff = 30 * time.Second
)

// unknownKindReason matches the first line of the reason with which a worker reports that it does not know a job's kind.
// The reason is the signal, because the workers that a deploy replaces can have any released client.
var unknownKindReason = regexp.MustCompile(`^(.*no handler for the kind "|NotRegistered: the worker )`)

// isInKindGrace reports whether a failure with the given reason is covered by the queue's unknown_kind_grace.
func isInKindGrace(m *broker.Message, reason string) bool {
	return m.UnknownKindGrace > 0 && time.Since(m.EnqueuedAt) < m.UnknownKindGrace && unknownKindReason.MatchString(reason)
}

// putOff returns the snooze that replaces such a failure. No handler has run, so it costs nothing.
func putOff(m *broker.Message, reason string) queue.Settlement {
	delay := min(max(time.Since(m.EnqueuedAt)/10, minPutOff), maxPutOff)
	return queue.Settlement{Result: queue.Snooze, Delay: delay, Reason: reason, Cost: new(int64(0))}
}
