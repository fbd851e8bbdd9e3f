package agent

import (
	"iter"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/config"
)

// roster holds the agent's seats and capsules. Members, sockets and the group read it from their own goroutines without a lock, so a
// published roster never changes: a copy replaces it. Ad hoc capsules also leave it, so look a name up in the roster that gave it.
type roster struct {
	seats    map[string]*seat            // by queue
	capsules map[string]*capsule.Capsule // by name
	readers  map[string][]config.Capsule // by queue, in file order; only names, queues and priorities are sure to be current
	adHoc    []config.Capsule            // the parts of the ad hoc capsules, which are among the readers too
}

// seat returns this agent's seat in a queue, or nil.
func (a *Agent) seat(queue string) *seat { return a.roster.Load().seats[queue] }

// capsule returns the capsule with this name, or nil.
func (a *Agent) capsule(name string) *capsule.Capsule { return a.roster.Load().capsules[name] }

// readers yields the capsules that read a queue, with their settings.
func (a *Agent) readers(queue string) iter.Seq2[*config.Capsule, *capsule.Capsule] {
	r := a.roster.Load()
	return func(yield func(*config.Capsule, *capsule.Capsule) bool) {
		list := r.readers[queue]
		for i := range list {
			if !yield(&list[i], r.capsules[list[i].Name]) {
				return
			}
		}
	}
}

// grow adds the queues and capsules of cfg that the agent lacks: all of them, or none after an error. Calls must not overlap.
func (a *Agent) grow(cfg *config.Config) error {
	old := a.roster.Load()
	next := &roster{seats: map[string]*seat{}, capsules: map[string]*capsule.Capsule{}, adHoc: old.adHoc}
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
	}
	next.index(cfg.Capsules)
	a.roster.Store(next)
	return nil
}

// index finds the readers of each queue among the file's capsules and the ad hoc ones.
func (r *roster) index(written []config.Capsule) {
	r.readers = map[string][]config.Capsule{}
	for _, cc := range slices.Concat(written, r.adHoc) {
		for _, queue := range cc.Queues {
			r.readers[queue] = append(r.readers[queue], cc)
		}
	}
}

// closeSeats ends all members. Those that lead hand over.
func (r *roster) closeSeats() {
	for _, s := range r.seats { // each by itself
		s.Close()
		s.counting.Wait()
		s.world.Close()
	}
}
