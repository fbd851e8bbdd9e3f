package steps

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// roomPause is the first end of a pause for room. The leader moves it for as long as the job waits.
	roomPause = 30 * time.Second
	// roomInterval is how often the leader's agent looks for room while jobs wait for it.
	roomInterval = time.Second
	// ringInterval is the least time between two looks at the stream that new dead letters cause.
	ringInterval = 50 * time.Millisecond
)

var errNearlyFull = errors.New("the stream for steps is nearly full (storage.step_bytes), and the rest is kept for jobs that have steps")

// pauseFor returns the pause for a job whose step has failed with err, or nil if the job should get the error. Without
// fair_share.storage, a full stream fails the attempt.
func (r *run) pauseFor(step api.Step, err error) *delivery.PauseError {
	pause := &delivery.PauseError{Delay: roomPause}
	switch {
	case errors.Is(err, errNoRoomToBegin), errors.Is(err, errNearlyFull):
		pause.Reason = err.Error()
	case r.shares != nil && errors.Is(err, wire.ErrQueueFull):
		pause.Reason = "the stream for steps is full (storage.step_bytes)"
	default:
		return nil
	}
	// Encoding can triple the key and the name. With too low a figure, the job would be resumed in vain again and again.
	pause.Room = journal.RoomFor(len(step.Value)+3*len(r.owner.Key+step.Name)+2*broker.StepOverhead, !r.hasSteps.Load())
	return pause
}

// keepRoom resumes the jobs that wait for room. Its parameters are those of [Service.Sweep].
func (svc *Service) keepRoom(ctx context.Context, name string, ledDefinition func() (config.Queue, bool)) {
	tick := time.NewTicker(roomInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if def, leads := ledDefinition(); leads && def.Steps != nil && svc.node.Member(name).Position().AwaitingRoom > 0 {
				svc.offerRoom(ctx, &def)
			}
		case <-ctx.Done():
			return
		}
	}
}

// trimRing keeps the steps of dead letters from crowding the stream. Its parameters are those of [Service.Sweep].
func (svc *Service) trimRing(ctx context.Context, name string, ledDefinition func() (config.Queue, bool)) {
	var afterSweep int64
	for died := svc.node.Client.Shares(name).Died; ; {
		select {
		case <-died:
			if def, leads := ledDefinition(); leads && def.Steps != nil && def.DeadLetters.Overflow == config.OverflowRing {
				afterSweep = svc.streamOf(name).sweepIfGrown(ctx, afterSweep)
				time.Sleep(ringInterval)
			}
		case <-ctx.Done():
			return
		}
	}
}

// offerRoom tells the leader how much room there is. After an error, the next call makes up for it.
func (svc *Service) offerRoom(ctx context.Context, def *config.Queue) {
	s := svc.streamOf(def.Name)
	space, err := s.store.Space(ctx)
	if err != nil {
		return
	}
	room := queue.StepRoom{Free: space.Free().Bytes, FreeForFirst: space.FreeForFirstSteps()}
	if size := reserveSize(def); s.reserve.admit(size, reserveAfterBytes) != nil && !s.reserve.admitsFirstSteps(ctx, size) {
		room.FreeForFirst = 0 // NATS is still full
	}
	_, _ = svc.askLeader(ctx, def.Name, leader.StepRequest{Room: &room})
}

// sweepIfGrown sweeps ahead of time if the stream is a third full, and has grown by 1/32 of its size. It takes and
// returns the bytes from which that growth counts. The regular sweep reports errors.
func (s *stream) sweepIfGrown(ctx context.Context, since int64) int64 {
	space, _ := s.store.Space(ctx)
	if used, size := space.Used.Bytes, space.Limit.Bytes; size == 0 || used < size/3 || used < since+size/32 {
		return min(since, used)
	}
	_, _ = s.sweep(ctx)
	after, _ := s.store.Space(ctx)
	return min(after.Used.Bytes, space.Used.Bytes)
}
