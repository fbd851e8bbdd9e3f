package streams

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// After a failed disk write, nats-server answers no publish to that stream until the server is restarted, but the
// stream's info looks normal. The cause appears only on the monitoring port and in the reply to a delete, because the
// store returns its write error before it looks for the message. So the audit asks to delete a message that cannot
// exist.

// JetStream's error codes for a delete or a purge that failed in the stream's store.
const (
	codeDeleteFailed = 10057
	codePurgeFailed  = 10051
)

// outOfFiles is the operating system's error text when a process has no free file descriptor.
const outOfFiles = "too many open files"

// unreachableSeq is a sequence number that no stream ever reaches.
const unreachableSeq = uint64(1) << 62

// DiskFailure returns a message if the last audit of the queue found streams that their server cannot write, and ""
// otherwise.
func (s *Streams) DiskFailure(queue string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.diskFailures[queue]
}

// auditDisk probes a queue's unreplicated file streams for write errors. It returns a message that names the failed
// streams, or "", and saves it for [Streams.DiskFailure].
func (s *Streams) auditDisk(ctx context.Context, q config.Queue, streams []jetstream.StreamConfig) (failure string) {
	var failed []string
	for _, c := range streams {
		// Skip replicated streams. The other replicas take over from one that cannot write, and the probe would go
		// through their replication log.
		if c.Storage != jetstream.FileStorage || c.Replicas > 1 {
			continue
		}
		if cause := s.probeWriteError(ctx, q, c.Name); cause != "" {
			failed = append(failed, fmt.Sprintf("stream %s (%s)", c.Name, cause))
		}
	}
	switch which := strings.Join(failed, " or "); {
	case strings.Contains(which, outOfFiles):
		failure = "the NATS server has run out of file descriptors, and it cannot write " + which + ". Raise the server's limit of open files, then restart the server"
	case which != "":
		failure = "the NATS server's disk has failed, so the server cannot write " + which + ". Repair the disk, then restart the server"
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.diskFailures[q.Name] = failure
	return failure
}

// probeWriteError returns the text of the disk error that has stopped the writes to one of a queue's streams, or "" if
// it finds none. The server includes that error in its reply to a delete or a purge, so probeWriteError sends one that
// matches no message.
func (s *Streams) probeWriteError(ctx context.Context, q config.Queue, stream string) string {
	verb, request := "STREAM.MSG.DELETE.", map[string]any{"seq": unreachableSeq, "no_erase": true}
	switch kind, _, _ := rights.KindOf(s.names, stream); {
	// The journal denies deletes, so use a purge. Both the sequence and the filter keep it from removing a record, and
	// either would suffice.
	case kind == rights.KindJournal:
		verb, request = "STREAM.PURGE.", map[string]any{"seq": 2, "filter": s.names.JournalSubject(q.Name) + ".none"}
	case !slices.ContainsFunc(kind.Rights(s.names, q).List, func(r rights.Right) bool { return r.Subject == "$JS.API."+verb+stream }):
		return "" // agents may not delete from this stream. For the history, the tracker reports failed writes
	}
	var refused *wire.APIError
	if !errors.As(s.wire.API(ctx, wire.AnswerWait, verb+stream, request, &struct{}{}), &refused) {
		return ""
	}
	fromStore := refused.ErrCode == codeDeleteFailed || refused.ErrCode == codePurgeFailed
	if !fromStore || !strings.Contains(refused.Description, ": ") { // an operating system error reads "write <path>: <cause>"
		return ""
	}
	return refused.Description
}
