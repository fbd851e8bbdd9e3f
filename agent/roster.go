package agent

import (
	"maps"

	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/config"
)

// roster holds the agent's seats and capsules. Members, sockets and the group read it from their own goroutines without a lock, so a
// published roster never changes: grow replaces it with a larger copy.
type roster struct {
	seats    map[string]*seat            // by queue
	capsules map[string]*capsule.Capsule // by name
	readers  map[string][]config.Capsule // by queue, in file order; only names, queues and priorities are sure to be current
}

// seat returns this agent's seat in a queue, or nil.
func (a *Agent) seat(queue string) *seat { return a.roster.Load().seats[queue] }

// capsule returns the capsule with this name, or nil.
func (a *Agent) capsule(name string) *capsule.Capsule { return a.roster.Load().capsules[name] }

// readers returns the settings of the capsules that read a queue.
func (a *Agent) readers(queue string) []config.Capsule { return a.roster.Load().readers[queue] }

// grow adds the queues and capsules of cfg that the agent lacks: all of them, or none after an error. Calls must not overlap.
func (a *Agent) grow(cfg *config.Config) error {
	old := a.roster.Load()
	next := &roster{seats: map[string]*seat{}, capsules: map[string]*capsule.Capsule{}, readers: map[string][]config.Capsule{}}
	for _, q := range cfg.Queues {
		if old.seats[q.Name] != nil {
			continue
		}
		s, err := a.newSeat(q)
		if err != nil {
			next.closeSeats() // so far only the new ones
			return err
		}
		next.seats[q.Name] = s
	}
	maps.Copy(next.seats, old.seats)
	maps.Copy(next.capsules, old.capsules)
	for _, cc := range cfg.Capsules {
		if next.capsules[cc.Name] == nil {
			next.capsules[cc.Name] = a.newCapsule(cc, next.seats)
		} else {
			next.capsules[cc.Name].SetQueues(cc.Queues, func(queue string) capsule.Seat { return next.seats[queue] })
		}
		for _, queue := range cc.Queues {
			next.readers[queue] = append(next.readers[queue], cc)
		}
	}
	a.roster.Store(next)
	return nil
}

// closeSeats ends all members. Those that lead hand over.
func (r *roster) closeSeats() {
	for _, s := range r.seats { // each by itself
		s.Close()
		s.counting.Wait()
		s.world.Close()
	}
}
