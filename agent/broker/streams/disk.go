package streams

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/rights"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

// After a failed write, nats-server answers no publish to that stream until it is restarted, and describes the stream as before. Only
// its monitoring port says why, and a removal: the store returns its write error before it looks for the message. So the audit asks
// to remove a message that cannot exist.

// JetStream's codes for a removal that its store has refused.
const (
	codeDeleteFailed = 10057
	codePurgeFailed  = 10051
)

// outOfFiles is the system's error for a process without a free file descriptor.
const outOfFiles = "too many open files"

// unreachableSeq is a sequence that no stream reaches.
const unreachableSeq = uint64(1) << 62

// DiskFailure returns a sentence if the last audit of a queue found streams that their server cannot write, and "" otherwise.
func (s *Streams) DiskFailure(queue string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.diskFailures[queue]
}

// auditDisk notes which of a queue's streams have met a write error, and returns the sentence of [Streams.DiskFailure].
func (s *Streams) auditDisk(ctx context.Context, q config.Queue, streams []jetstream.StreamConfig) (failure string) {
	var failed []string
	for _, c := range streams {
		// A replica that cannot write leaves its stream to the others, and a removal would go through their log.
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

// probeWriteError returns the error that has ended the writes to a stream, or "".
func (s *Streams) probeWriteError(ctx context.Context, q config.Queue, stream string) string {
	verb, request := "STREAM.MSG.DELETE.", map[string]any{"seq": unreachableSeq, "no_erase": true}
	switch kind, _, _ := rights.KindOf(s.names, stream); {
	case kind == rights.KindJournal: // it denies deletes. Either bound alone keeps the purge from removing a record
		verb, request = "STREAM.PURGE.", map[string]any{"seq": 2, "filter": s.names.JournalSubject(q.Name) + ".none"}
	case !slices.ContainsFunc(kind.Rights(s.names, q).List, func(r rights.Right) bool { return r.Subject == "$JS.API."+verb+stream }):
		return "" // agents may not delete from this stream. For the history, the tracker reports failed writes
	}
	var refused *wire.APIError
	if !errors.As(s.wire.API(ctx, wire.AnswerWait, verb+stream, request, &struct{}{}), &refused) {
		return ""
	}
	fromStore := refused.ErrCode == codeDeleteFailed || refused.ErrCode == codePurgeFailed
	if !fromStore || !strings.Contains(refused.Description, ": ") { // an error of the system reads "write <path>: <cause>"
		return ""
	}
	return refused.Description
}
