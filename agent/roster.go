package agent

import (
	"iter"

	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/agent/internal/service/node/roster"
	"github.com/fairlead/fairlead/config"
)

// seat returns this agent's seat in a queue, or nil.
func (a *Agent) seat(queue string) *seat { return a.roster.Load().Seat(queue) }

// capsule returns the capsule with this name, or nil.
func (a *Agent) capsule(name string) *capsule.Capsule { return a.roster.Load().Capsule(name) }

// readers yields the capsules that read a queue, with their settings.
func (a *Agent) readers(queue string) iter.Seq2[*config.Capsule, *capsule.Capsule] {
	return a.roster.Load().Readers(queue)
}

// grow adds the queues and capsules of cfg that the agent lacks: all of them, or none after an error. Calls must not overlap.
func (a *Agent) grow(cfg *config.Config) error {
	next, err := a.roster.Load().Grow(cfg, roster.Factory[*seat]{NewSeat: a.newSeat, CloseSeat: (*seat).leave, NewCapsule: a.newCapsule})
	if err != nil {
		return err
	}
	a.roster.Store(next)
	return nil
}
