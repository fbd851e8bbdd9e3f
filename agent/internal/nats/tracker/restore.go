package tracker

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/history"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// restoreEnds records the ends of the jobs that the journal's last record has acked. The previous leader wrote their entries
// at the same time as that record, and may have died before the history had them.
//
// It runs before this leader's first decision, whose record therefore waits for these entries.
func (t *Tracker) restoreEnds(acks leader.LastAcks) {
	h, ended := t.q.Definition().History, acks.At
	if now := time.Now(); ended.After(now) { // the server's clock is ahead, and an erasure from now on must hide the job
		ended = now
	}
	if h == nil || time.Since(ended) > h.MaxAge {
		return
	}
	for _, seq := range acks.Seqs {
		// A record that removes a job's message has waited for the job's entry, and so has any ack of an erased tenant.
		if m, stored := t.q.State().Remains.Get(seq); stored && !t.wasErased(queue.AddressOf(t.q.Definition(), m.Line).Key) {
			t.record(history.Entry{Job: api.Job{Seq: seq, State: api.JobDone, EndedAt: ended.UTC()}, Restored: true})
		}
	}
	t.flush()
}

// wasErased reports whether the queue remembers an erasure of the tenant. The time of a restored end comes from the server's
// clock, so it cannot tell whether such a tenant's job has ended before the erasure.
func (t *Tracker) wasErased(key string) bool { return t.q.Erased(key, time.Time{}) }

// writeRestored stores restored ends, except those that the history's newest batch has. Usually it has them all, so a change
// of leader reads no job and writes nothing. The catalog ignores any other end that the history has already. It runs
// outside the leader's event loop.
func (t *Tracker) writeRestored(ctx context.Context, def *config.Queue, entries []history.Entry) error {
	done := map[uint64]bool{}
	// After an error, all are written. That write reports what is wrong with the history.
	if last, _ := t.Wire.Read(ctx, t.history.Stream, wire.Look{Last: t.Names.HistorySubject(t.name)}); last != nil {
		for _, s := range t.parseBatch(last).Summaries {
			done[s.Seq] = done[s.Seq] || s.End == api.JobDone
		}
	}
	missing := slices.DeleteFunc(slices.Clone(entries), func(e history.Entry) bool { return done[e.Seq] })
	_, err := t.writeBatches(ctx, def, history.RestoredTerm, missing)
	return err
}
