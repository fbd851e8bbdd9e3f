package broker

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// The mover has read a due job, and stalls before it asks the leader. The job is cancelled, and then forgotten.
func TestAStalledMoverDoesNotBringBackACancelledJob(t *testing.T) {
	for name, forget := range map[string]func(*rig){
		"time passes":       func(*rig) { time.Sleep(time.Minute) },
		"a new term begins": (*rig).beginNewTerm,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			r := newRig(t, arrivalOrder)
			handle := r.delayed(time.Second, Publication{Data: []byte("cancelled")})
			read, resume := make(chan struct{}), make(chan struct{})
			ask, stall := r.Delays.Ask, sync.OnceFunc(func() { close(read); <-resume })
			r.Delays.Ask = func(ctx context.Context, queue string, d leader.Delays) (*leader.Ruling, error) {
				if len(d.Due) > 0 {
					stall()
				}
				return ask(ctx, queue, d)
			}
			r.mover()
			wait(t, read, "the mover's read")
			time.Sleep(time.Millisecond)
			r.cancelDelayed(handle)
			forget(r)
			close(resume)

			r.delayed(time.Second, Publication{Data: []byte("next")})
			if got := string(r.take(1)[0].Data); got != "next" {
				t.Errorf("the job %q was delivered", got)
			}
		})
	}
}

func (r *rig) beginNewTerm() {
	r.seat().Post(func(m *leader.Member) { m.Hold("test", "the agent may not lead") })
	until(r.t, "the term has ended", func() bool { return !r.seat().Position().Leads })
	time.Sleep(time.Millisecond)
	r.seat().Post(func(m *leader.Member) { m.Hold("test", "") })
}

// The mover stalls after the leader has allowed the copy, and for longer than the leader remembers a cancellation.
func TestAMoverThatStallsWithAPermissionAsksAgain(t *testing.T) {
	for name, want := range map[string]string{"cancelled": "next", "kept": "kept"} {
		bubble.Run(t, name, func(t *testing.T) {
			r := newRig(t, arrivalOrder)
			handle := r.delayed(time.Second, Publication{Data: []byte(name)})
			allowed, resume := make(chan struct{}), make(chan struct{})
			ask, stall := r.Delays.Ask, sync.OnceFunc(func() { close(allowed); <-resume })
			r.Delays.Ask = func(ctx context.Context, queue string, d leader.Delays) (*leader.Ruling, error) {
				if len(d.Due) > 0 {
					defer stall()
				}
				return ask(ctx, queue, d)
			}
			r.mover()
			wait(t, allowed, "the leader's permission")
			if name == "cancelled" {
				r.cancelDelayed(handle)
			}
			time.Sleep(11 * time.Minute)
			close(resume)

			r.delayed(2*time.Second, Publication{Data: []byte("next")})
			if got := string(r.take(1)[0].Data); got != want {
				t.Errorf("the job %q was delivered", got)
			}
		})
	}
}

func TestAWakeReadsAgainAfterAFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, arrivalOrder)
		r.delayed(time.Hour, Publication{Data: []byte("retry"), Headers: map[string]string{api.RetryHeader: "1"}})
		ask, failover := r.Delays.Ask, sync.OnceFunc(r.beginNewTerm)
		r.Delays.Ask = func(ctx context.Context, queue string, d leader.Delays) (*leader.Ruling, error) {
			if len(d.Due) > 0 {
				failover()
			}
			return ask(ctx, queue, d)
		}
		if woken, _, err := r.Delays.WakeRetries(testContext(t), r.q, "*", "*"); woken != 1 || err != nil {
			t.Errorf("%d jobs were woken: %v", woken, err)
		}
	})
}

func TestAnAgentThatDoesNotLeadWakesARetry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, arrivalOrder)
		r.delayed(time.Hour, Publication{Data: []byte("retry"), Headers: map[string]string{api.RetryHeader: "1"}})
		other := r.another()
		other.Lead = r.Lead
		if woken, _, err := other.Delays.WakeRetries(testContext(t), r.q, "*", "*"); woken != 1 || err != nil {
			t.Errorf("%d jobs were woken: %v", woken, err)
		}
	})
}
