package names

import (
	"net/url"
	"strconv"
	"strings"
)

// Names makes the names of everything Fairlead keeps in one NATS account. The prefix, by default "fl", allows several
// environments in one account. Streams have it in upper case: two prefixes have to differ in more than that.
type Names struct {
	prefix string // subjects
	upper  string // streams
	bucket string
}

// New returns the names under a subject prefix, and the bucket's name.
func New(prefix, bucket string) Names {
	return Names{prefix: prefix, upper: strings.ToUpper(prefix), bucket: bucket}
}

// Stream is the stream of a queue.
func (n Names) Stream(queue string) string { return n.upper + "_Q_" + queue }

// DeadStream is the stream of a queue's dead letters.
func (n Names) DeadStream(queue string) string { return n.upper + "_DEAD_" + queue }

// Bucket is the coordination bucket.
func (n Names) Bucket() string { return n.bucket }

// Subjects is everything that a queue's stream stores.
func (n Names) Subjects(queue string) string { return n.prefix + ".q." + queue + ".>" }

// DelayStream is the stream of a queue's delayed messages.
func (n Names) DelayStream(queue string) string { return n.upper + "_DELAY_" + queue }

// SubjectPrefix begins the subjects of a queue's messages. Like the other prefixes it has a dot at its end.
func (n Names) SubjectPrefix(queue string) string { return n.prefix + ".q." + queue + "." }

// DelayPrefix begins the subjects of a queue's delayed messages.
func (n Names) DelayPrefix(queue string) string { return n.prefix + ".delay." + queue + "." }

// DeadPrefix begins the subjects of a queue's dead letters.
func (n Names) DeadPrefix(queue string) string { return n.prefix + ".dead." + queue + "." }

// Journal is the stream with the decisions of a queue's leader.
func (n Names) Journal(queue string) string { return n.upper + "_J_" + queue }

// JournalSubject is that of the records of a queue's journal.
func (n Names) JournalSubject(queue string) string { return n.prefix + ".j." + queue }

// History is the stream of a queue's ended jobs.
func (n Names) History(queue string) string { return n.upper + "_HISTORY_" + queue }

// HistorySubject is that of the batches in a queue's history.
func (n Names) HistorySubject(queue string) string { return n.prefix + ".history." + queue }

// ScheduleStream is the stream of the schedules that were set for a queue through the API. It may not exist before the first one is set.
func (n Names) ScheduleStream(queue string) string { return n.upper + "_SCHEDULES_" + queue }

// SchedulePrefix begins the subjects of those schedules.
func (n Names) SchedulePrefix(queue string) string { return n.prefix + ".schedule." + queue + "." }

// Lead is where a queue's leader is asked.
func (n Names) Lead(queue string) string { return n.prefix + ".lead." + queue }

// NewPrefix begins the subjects on which the headers of new messages are published.
func (n Names) NewPrefix(queue string) string { return n.prefix + ".new." + queue + "." }

// TopicPrefix begins the subjects of broadcasts.
func (n Names) TopicPrefix() string { return n.prefix + ".topic." }

// Topic is the subject of a topic, which must not be empty. It is encoded as a key is, so it is one token and no wildcard.
func (n Names) Topic(topic string) string {
	return n.TopicPrefix() + keyEscaper.Replace(url.QueryEscape(topic))
}

// InboxPrefix begins the subjects on which agents get answers. An account's other clients use other ones, so that an agent
// need not be allowed to hear the answers that those get.
func (n Names) InboxPrefix() string { return "_INBOX." + n.prefix }

// NoPriority is the class token of messages that were published without a priority.
const NoPriority = "d"

// Class returns the class token of a level.
func Class(level int) string { return "p" + strconv.Itoa(level) }

// ClassLevel parses a class token. ok is false for a token that is not canonical; level is -1 for messages without a
// priority.
func ClassLevel(token string) (level int, ok bool) {
	if token == NoPriority {
		return -1, true
	}
	digits, ok := strings.CutPrefix(token, "p")
	level, err := strconv.Atoi(digits)
	if !ok || err != nil || level < 0 || level > 99 || digits != strconv.Itoa(level) {
		return 0, false
	}
	return level, true
}

// Split splits the rest of a subject, behind the queue's prefix, into class and key tokens. ok is false when
// there are not exactly two.
func Split(rest string) (class, key string, ok bool) {
	class, key, ok = strings.Cut(rest, ".")
	return class, key, ok && !strings.Contains(key, ".")
}
