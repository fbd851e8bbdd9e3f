package world

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/queue"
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

// runEnds splits messages into runs and returns the last message of each. A run ends where the stored time goes
// backwards, or jumps forward by at least runGap.
func runEnds(messages []*queue.Message) (ends []*queue.Message) {
	for i, m := range messages {
		if i == len(messages)-1 || messages[i+1].Stored.Before(m.Stored) || messages[i+1].Stored.Sub(m.Stored) >= runGap {
			ends = append(ends, m)
		}
	}
	return ends
}

// shouldReadAtLeader reports whether x should go straight to the stream's leader, because a replica's reply would need
// to be verified there anyway. That is the case for a single message, which costs no more than its verification, and
// after a replica has recently been found to differ.
func (w *World) shouldReadAtLeader(x *pendingRead) bool {
	if !x.Stored.IsZero() || w.replicas.Load() == 1 {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return x.isSingle() || time.Since(w.divergedAt) < replicaDistrustPeriod
}

// verifyRead checks that the messages of x did not come from a replica that has diverged from the stream's leader. If
// they pass, it calls then, possibly on another goroutine. Otherwise it discards them and reads again from the leader.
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

// agreesWithLeader reports whether the stream's leader has the same messages, by comparing the stored time of the last
// message of each run. It blocks, and returns false if the leader does not answer. After a mismatch, it logs a warning
// and records the time.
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
