package world

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/queue"
)

// After a power cut, a replica can keep messages that its cluster has lost, under sequences that the cluster has given again. It serves
// them like any other, and no answer names its sender. They were stored in one run, which ended with the outage: so the stream's leader
// is asked for the last message of each run in a read, and the stored times must be equal.
const (
	// runGap is the distance between two stored times that ends a run. No cluster restarts and elects a leader in less.
	runGap = 500 * time.Millisecond
	// checkConcurrency bounds the questions to the stream's leader that one read has under way.
	checkConcurrency = 16
	// replicaDistrustPeriod is how long only the stream's leader is read after a replica was found to differ.
	replicaDistrustPeriod = 10 * time.Minute
)

var (
	errRemoved  = errors.New("the stream's leader no longer has the message")
	errDiverged = errors.New("two NATS servers hold conflicting copies of the same job")
)

// runEnds returns the last message of each run.
func runEnds(messages []*queue.Message) (ends []*queue.Message) {
	for i, m := range messages {
		if i == len(messages)-1 || messages[i+1].Stored.Before(m.Stored) || messages[i+1].Stored.Sub(m.Stored) >= runGap {
			ends = append(ends, m)
		}
	}
	return ends
}

// shouldReadAtLeader reports whether a read is to be sent to the stream's leader: its answer for one message costs no more than a replica's
// answer and the check.
func (w *World) shouldReadAtLeader(x *pendingRead) bool {
	if !x.Stored.IsZero() || w.replicas.Load() == 1 {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return x.isSingle() || time.Since(w.divergedAt) < replicaDistrustPeriod
}

// verifyRead calls then if the messages of a read are those of the stream. Otherwise it drops them, and asks the stream's leader.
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

// agreesWithLeader blocks. It is also false when the stream's leader does not answer.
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
