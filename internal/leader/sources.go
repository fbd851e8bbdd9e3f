package leader

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/sources"
)

const (
	// scanPage is how many messages one read of the source scan requests.
	scanPage = 1024
	// sourceWarningPause is the minimum time between two log lines about repeated copies that are dropped.
	sourceWarningPause = time.Minute
)

// sourceScan holds the leader's state for scanning the messages that JetStream copies into the queue from other
// streams. The scan detects repeated copies; see package sources.
type sourceScan struct {
	reading bool
	logged  time.Time
}

// followSources advances the scan that detects messages that JetStream has copied twice from a source stream. If some
// messages might be such duplicates, it queries the source stream to find out. It also reads the queue's messages that
// the scan has not seen yet.
func (l *leader) followSources() {
	table := l.q.Sources()
	if question, open := table.Ask(l.q.Known()); open {
		l.askSource(table, new(question)) // with &question, every call would allocate one
	}
	if next := table.Next(); next > 0 && next <= l.q.Known() && !table.Waiting() && !l.scan.reading {
		l.readForScan(next)
	}
}

func (l *leader) askSource(table *sources.Table, question *sources.Question) {
	l.w.SourceSince(question.Stream, question.After, func(reply sources.Reply, err error) {
		if l.isStopped() {
			return
		}
		l.logRestart(question.Stream, table.Answer(question, reply), err)
		l.makeProgress()
	})
}

func (l *leader) readForScan(from uint64) {
	l.scan.reading = true
	known := l.q.Known()
	again := l.unlessStopped(func() {
		l.scan.reading = false
		l.makeProgress()
	})
	l.w.Read(queue.Read{Filter: ">", From: from, Max: scanPage}, func(messages []*queue.Message, complete bool, err error) {
		switch {
		case l.isStopped():
		case err != nil || len(messages) == 0 && !complete:
			l.w.After(l.m.retryDelay(), again)
		default:
			l.scanMessages(from, known, messages, complete)
			again()
		}
	})
}

// scanMessages passes the result of one read to the scan that detects duplicates from source streams. The "from"
// argument is the sequence at which the read started. The "known" argument is the newest sequence that the leader knew
// of at that time. Newer messages are skipped, because they are scanned when their notifications arrive.
func (l *leader) scanMessages(from, known uint64, messages []*queue.Message, complete bool) {
	table := l.q.Sources()
	for _, m := range messages {
		if m.Seq > known {
			complete = true
			break
		}
		l.admit(m)
		table.Scan(from, m.Mark(), &m.Source)
		from = m.Seq + 1
	}
	if complete {
		table.Skip(from, known)
	}
}

// logRestart logs that JetStream has gone back in a source stream, and is copying sequences that it has copied before.
// countAsNew is true if the copies are delivered as new jobs, and false if they are dropped. err is the error from
// querying the source stream, if any.
func (l *leader) logRestart(stream string, countAsNew bool, err error) {
	now := l.w.Now()
	if !countAsNew && now.Sub(l.scan.logged) < sourceWarningPause {
		return
	}
	l.scan.logged = now
	switch {
	case !countAsNew:
		l.m.log.Info("NATS copies messages of a source again; the repeats are dropped", "source", stream)
	case err != nil:
		l.m.log.Warn("NATS copies messages of a source again, and the source cannot be read to check them; finished jobs may run again",
			"source", stream, "error", err)
	default:
		l.m.log.Warn("a source has other messages under sequences that were copied before; they count as new jobs", "source", stream)
	}
}
