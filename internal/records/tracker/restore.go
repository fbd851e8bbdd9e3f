package tracker

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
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
	for i := range acks.Ops {
		ack := &acks.Ops[i]
		// A record that removes a job's message has waited for the job's entry. A job that an erasure covers must not return.
		m, stored := t.q.State().Remains.Get(ack.Seq)
		if stored && ack.Seq > t.q.State().Ledger.Tenants[queue.AddressOf(t.q.Definition(), m.Line).Key].ErasedTo {
			t.record(history.Entry{Seq: ack.Seq, State: api.JobDone, EndedAt: ended.UTC(), Restored: true, Bare: ack.Bare})
		}
	}
	t.flush()
}

// wasErased reports whether the queue remembers an erasure of the tenant. The time of a restored end comes from the server's
// clock, so a later job of such a tenant could seem to have ended before the erasure, and be hidden.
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
	write := func(term int64, bare bool) error {
		missing := slices.DeleteFunc(slices.Clone(entries), func(e history.Entry) bool { return done[e.Seq] || e.Bare != bare })
		_, err := t.writeBatches(ctx, def, term, missing)
		return err
	}
	if err := write(history.RestoredBareTerm, true); err != nil {
		return err
	}
	return write(history.RestoredTerm, false)
}
