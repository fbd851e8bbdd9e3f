package names

import (
	"net/url"
	"strconv"
	"strings"
)

// Names builds the names of the streams and subjects that Fairlead uses in one NATS account. All share a prefix, "fl"
// by default, which lets several environments use one account. Stream names have the prefix in upper case, so two
// prefixes must differ in more than case.
type Names struct {
	prefix string // for subjects
	upper  string // the prefix in upper case, for streams
	bucket string
}

// New returns the Names for a subject prefix. bucket is the name of the coordination bucket.
func New(prefix, bucket string) Names {
	return Names{prefix: prefix, upper: strings.ToUpper(prefix), bucket: bucket}
}

// Stream returns the name of the stream that stores a queue's jobs.
func (n Names) Stream(queue string) string { return n.upper + "_Q_" + queue }

// DeadStream returns the name of the stream that stores a queue's dead letters.
func (n Names) DeadStream(queue string) string { return n.upper + "_DEAD_" + queue }

// Bucket returns the name of the coordination bucket, the key-value bucket that all agents share.
func (n Names) Bucket() string { return n.bucket }

// Subjects returns the wildcard subject that matches every message in a queue's stream.
func (n Names) Subjects(queue string) string { return n.prefix + ".q." + queue + ".>" }

// DelayStream returns the name of the stream that stores a queue's delayed jobs.
func (n Names) DelayStream(queue string) string { return n.upper + "_DELAY_" + queue }

// SubjectPrefix returns the subject prefix of a queue's jobs, including the trailing dot.
func (n Names) SubjectPrefix(queue string) string { return n.prefix + ".q." + queue + "." }

// DelayPrefix returns the subject prefix of a queue's delayed jobs, including the trailing dot.
func (n Names) DelayPrefix(queue string) string { return n.prefix + ".delay." + queue + "." }

// DeadPrefix returns the subject prefix of a queue's dead letters, including the trailing dot.
func (n Names) DeadPrefix(queue string) string { return n.prefix + ".dead." + queue + "." }

// Journal returns the name of the stream in which a queue's leader records its decisions.
func (n Names) Journal(queue string) string { return n.upper + "_J_" + queue }

// JournalSubject returns the subject of the records in a queue's journal.
func (n Names) JournalSubject(queue string) string { return n.prefix + ".j." + queue }

// History returns the name of the stream that records a queue's ended jobs.
func (n Names) History(queue string) string { return n.upper + "_HISTORY_" + queue }

// HistorySubject returns the subject of the batches of ended jobs in a queue's history stream.
func (n Names) HistorySubject(queue string) string { return n.prefix + ".history." + queue }

// ScheduleStream returns the name of the stream that stores the schedules set for a queue through the API. The stream
// may not exist until the first schedule is set.
func (n Names) ScheduleStream(queue string) string { return n.upper + "_SCHEDULES_" + queue }

// SchedulePrefix returns the subject prefix of the schedules that were set for a queue through the API.
func (n Names) SchedulePrefix(queue string) string { return n.prefix + ".schedule." + queue + "." }

// StepStream returns the name of the stream that stores the steps of a queue's jobs.
func (n Names) StepStream(queue string) string { return n.upper + "_STEPS_" + queue }

// StepPrefix returns the subject prefix of the steps of a queue's jobs, including the trailing dot.
func (n Names) StepPrefix(queue string) string { return n.prefix + ".steps." + queue + "." }

// Lead returns the subject on which a queue's leader receives requests.
func (n Names) Lead(queue string) string { return n.prefix + ".lead." + queue }

// NewPrefix returns the subject prefix on which JetStream republishes the headers of a queue's new jobs.
func (n Names) NewPrefix(queue string) string { return n.prefix + ".new." + queue + "." }

// TopicPrefix returns the subject prefix of all broadcast topics.
func (n Names) TopicPrefix() string { return n.prefix + ".topic." }

// Topic returns the subject for broadcasts on topic, which must not be empty. The topic is escaped like a tenant's key,
// so it is a single token and never a wildcard.
func (n Names) Topic(topic string) string {
	return n.TopicPrefix() + keyEscaper.Replace(url.QueryEscape(topic))
}

// InboxPrefix returns the prefix of the subjects on which agents receive replies. The account's other clients use
// different prefixes, so an agent needs no permission to read their replies.
func (n Names) InboxPrefix() string { return "_INBOX." + n.prefix }

// NoPriority is the class token of jobs that were published without a priority.
const NoPriority = "d"

// Class returns the subject token for a priority level, such as "p2". This package calls that token a class.
func Class(level int) string { return "p" + strconv.Itoa(level) }

// ClassLevel returns the priority level that a subject token such as "p2" names. level is -1 for [NoPriority]. ok is
// false if the token is not in canonical form.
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

// Split splits a job's subject, given without the queue's prefix, into its priority token (class) and its tenant's
// encoded key. ok is false unless there are exactly two tokens.
func Split(rest string) (class, key string, ok bool) {
	class, key, ok = strings.Cut(rest, ".")
	return class, key, ok && !strings.Contains(key, ".")
}
