package world

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// After a power cut, a replica can keep messages that its cluster has lost, under sequences that the cluster has since
// reused. The replica serves them like any other message, and a reply does not say which replica sent it. The stale
// messages form a run: they were stored without a long pause, up to the outage. So it is enough to verify the last
// message of each run in a read. The stream's leader must report the same stored time for that message.
const (
	// runGap is the pause between two stored times that ends a run. No cluster restarts and elects a leader in less
	// time.
	runGap = 500 * time.Millisecond
	// checkConcurrency limits the parallel requests to the stream's leader that verify one read.
	checkConcurrency = 16
	// replicaDistrustPeriod is how long all reads go to the stream's leader after a replica was found to differ.
	replicaDistrustPeriod = 10 * time.Minute
)

var (
	errRemoved  = errors.New("the stream's leader no longer has the message")
	errDiverged = errors.New("two NATS servers hold conflicting copies of the same job")
)

// runEnds picks the messages of a read that must be verified against the stream's leader. It splits the messages into
// runs that were stored without a long pause, and returns the last message of each run. A run ends where the stored
// time goes backwards, or jumps forward by at least runGap.
func runEnds(messages []*queue.Message) (ends []*queue.Message) {
	for i, m := range messages {
		if i == len(messages)-1 || messages[i+1].Stored.Before(m.Stored) || messages[i+1].Stored.Sub(m.Stored) >= runGap {
			ends = append(ends, m)
		}
	}
	return ends
}

// shouldReadAtLeader reports whether a read should go straight to the stream's leader instead of any replica. A
// replica's reply must be verified with the leader, so asking a replica is not worthwhile in two cases:
//
//   - The read is for a single message, so reading it from the leader costs no more than verifying it.
//   - A replica was recently found to hold different messages than the leader.
func (w *World) shouldReadAtLeader(x *pendingRead) bool {
	if !x.Stored.IsZero() || w.replicas.Load() == 1 {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return x.isSingle() || time.Since(w.divergedAt) < replicaDistrustPeriod
}

// verifyRead checks that a read's messages did not come from a replica whose contents differ from those of the stream's
// leader. If the check passes, it calls the callback, possibly on another goroutine. Otherwise it discards the messages
// and repeats the read at the leader.
func (w *World) verifyRead(x *pendingRead, then func()) {
	switch {
	case len(x.messages) == 0:
		then()
	case !x.Stored.IsZero() && !x.messages[0].Stored.Equal(x.Stored):
		w.rereadAtLeader(x)
	case !x.Stored.IsZero() || w.replicas.Load() == 1:
		then()
	default:
		go func() {
			if w.agreesWithLeader(x.messages) {
				then()
				return
			}
			w.rereadAtLeader(x)
		}()
	}
}

func (w *World) rereadAtLeader(x *pendingRead) {
	x.messages, x.next = nil, x.From
	w.finishAtLeader(x)
}

// agreesWithLeader reports whether the stream's leader holds the same messages as were read from a replica. It compares
// only the stored times of the messages that runEnds picks. It blocks, and returns false if the leader does not answer.
// If the times differ, it logs a warning and records when that happened.
func (w *World) agreesWithLeader(messages []*queue.Message) bool {
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(checkConcurrency)
	for _, m := range runEnds(messages) {
		checks.Go(func() error {
			s, err := w.Wire.Read(ctx, w.Names.Stream(w.name), wire.Look{Seq: m.Seq})
			switch {
			case err != nil:
				return err
			case s == nil:
				return errRemoved
			case !s.Time.Equal(m.Stored):
				return errDiverged
			}
			return nil
		})
	}
	err := checks.Wait()
	if errors.Is(err, errDiverged) {
		w.Log.Warn("a replica of the queue's stream holds other jobs than its leader, so jobs are read one by one: replace that replica", "queue", w.name)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.divergedAt = time.Now()
	}
	return err == nil
}
