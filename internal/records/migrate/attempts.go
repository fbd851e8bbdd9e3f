package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/nats/bucket"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// AttemptsPrefix is the key prefix of the attempt records that old agents keep in the coordination bucket.
// [Store.Migrate] moves them into the journal.
const AttemptsPrefix = "attempts."

// parallelRequests limits the reads and deletions in flight, because JetStream's API has few workers.
const parallelRequests = 16

// attempt is the retry state that an old agent stored for a job that it returned to the queue. Its key in the bucket is
// attempts.<queue>.<seq>.
type attempt struct {
	Tries     int    `json:"tries"`
	NotBefore int64  `json:"not_before"` // Unix milliseconds; 0 means no backoff
	Error     string `json:"error"`
	Dead      string `json:"dead"` // why the job failed permanently, if its dead letter may not be stored yet
}

// Store migrates the retry state of old agents from the coordination bucket into a queue's journal. It needs no NATS
// permissions beyond those that a queue's leader needs.
type Store struct {
	Wire   *wire.Wire
	Names  names.Names
	Bucket *bucket.Bucket // must be loaded
	Log    hclog.Logger
}

// Pending reports whether the bucket still holds attempt records of a queue that have to be migrated.
func (s Store) Pending(queue string) bool { return len(s.Bucket.List(AttemptsPrefix+queue+".")) > 0 }

// Migrate moves a queue's attempts and backoffs from the bucket into its journal. It sends no request if there are
// none. Call it only when no old agent is running. After an error, call it again before this agent leads the queue.
func (s Store) Migrate(ctx context.Context, queue string) error {
	entries := s.Bucket.List(AttemptsPrefix + queue + ".")
	if len(entries) == 0 {
		return nil
	}
	last, err := s.Wire.Read(ctx, s.Names.Journal(queue), wire.Look{Last: s.Names.JournalSubject(queue)})
	if err != nil {
		return err
	}
	tail := journal.Entry{Record: &journal.Record{}}
	if last != nil {
		tail.Seq = last.Seq
		if tail.Record, err = journal.Decode(last.Data); err != nil {
			return err
		}
	}
	if tail.Term == 0 { // otherwise the queue has had a leader, whose journal is newer than these records
		ops, err := s.operations(ctx, queue, entries)
		if err != nil {
			return err
		}
		if err := s.write(ctx, queue, tail, ops); err != nil {
			return fmt.Errorf("the queue's journal cannot be written: %w", err)
		}
		s.Log.Info("migrated attempts and backoffs into the journal", "queue", queue, "jobs", len(ops))
	}
	return inParallel(ctx, len(entries), func(ctx context.Context, i int) error { return s.Bucket.Delete(ctx, entries[i].Key) })
}

// operations converts old attempt records to journal operations. It skips records that are unreadable, or whose jobs
// are no longer stored.
func (s Store) operations(ctx context.Context, queue string, entries []bucket.Entry) ([]journal.Op, error) {
	found := make([]*journal.Op, len(entries))
	err := inParallel(ctx, len(entries), func(ctx context.Context, i int) (err error) {
		found[i], err = s.operation(ctx, queue, entries[i])
		return err
	})
	var ops []journal.Op
	for _, op := range found {
		if op != nil {
			ops = append(ops, *op)
		}
	}
	return ops, err
}

// operation converts one old attempt record to a journal operation. It returns nil if the record is unreadable, or if
// its job is no longer stored.
func (s Store) operation(ctx context.Context, queue string, e bucket.Entry) (*journal.Op, error) {
	var old attempt
	seq, err := strconv.ParseUint(e.Key[strings.LastIndexByte(e.Key, '.')+1:], 10, 64)
	if err != nil || seq == 0 || json.Unmarshal(e.Value, &old) != nil {
		s.Log.Warn("a record of attempts cannot be read; its job starts again at attempt 1", "key", e.Key)
		return nil, nil
	}
	// Read the job for its subject. The record names only a consumer's lane, which can differ from it.
	job, err := s.Wire.Read(ctx, s.Names.Stream(queue), wire.Look{Seq: seq})
	if job == nil {
		return nil, err
	}
	op := &journal.Op{
		Kind: journal.Back, Seq: seq, Line: strings.TrimPrefix(job.Subject, s.Names.SubjectPrefix(queue)),
		Attempt: old.Tries, Why: old.Error, Final: old.Dead,
	}
	if old.NotBefore > 0 {
		op.Until = time.UnixMilli(old.NotBefore)
	}
	return op, nil
}

// write appends operations to the queue's journal, in as many records as needed. The tail argument is the journal's
// last record as the caller read it, and write fails if another writer has appended since. The new records have no
// leadership term, because the queue has no leader yet.
func (s Store) write(ctx context.Context, queue string, tail journal.Entry, ops []journal.Op) error {
	last := tail.Seq
	for len(ops) > 0 {
		count := 0
		for room := int(s.Wire.NC.MaxPayload() / 4); room > 0 && count < len(ops); count++ {
			room -= ops[count].Size()
		}
		record := journal.Record{From: tail.From, Ops: ops[:count]}
		m := &nats.Msg{Subject: s.Names.JournalSubject(queue), Header: wire.ExpectLast(last), Data: record.Encode(nil)}
		ack, err := wire.Await(ctx, func(done func(wire.PubAck, error)) { s.Wire.Write(m, done) })
		if err != nil {
			return err
		}
		last, ops = ack.Sequence, ops[count:]
	}
	return nil
}

// inParallel calls the given function concurrently for each index from 0 to n-1, with at most parallelRequests calls at
// a time. It stops at the first error.
func inParallel(ctx context.Context, n int, step func(context.Context, int) error) error {
	steps, ctx := errgroup.WithContext(ctx)
	steps.SetLimit(parallelRequests)
	for i := range n {
		steps.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return step(ctx, i)
		})
	}
	return steps.Wait()
}
