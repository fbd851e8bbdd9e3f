// Package storage has the rule by which tenants share a store: a tenant may hold as much as is still free.
//
// Alone, a tenant gets half of a store. Several that grow together get equal parts, and one more part stays free.
//
// # Guarantees
//
//   - No tenant is at its share while the store is under half full, or while it holds nothing.
//
// # Non-guarantees
//
//   - Tenants that flood one after another each take half of what the earlier ones have left.
package storage

import (
	"math"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// Pressure is how many times a tenant holds what is free, rounded down.
type Pressure uint8

// The pressures at which something changes for a tenant. Alone, it reaches them at 1/2 and 7/8 of the store.
const (
	AtShare   Pressure = 1 // its publishes are refused, or its new jobs start slowly
	Exhausted Pressure = 7 // none of its new jobs starts, and even its running jobs cannot publish
	Unlimited Pressure = 8 // no tenant reaches this, so as a limit it refuses nothing
)

// PublishLimit returns the pressure from which a tenant's publishes are refused, or 0 if tenants do not share the store.
// A publish that continues work that has begun gets more room. Otherwise a tenant at its share could finish no job that
// publishes another one.
func PublishLimit(shared, continuesWork bool) Pressure {
	switch {
	case !shared:
		return 0
	case continuesWork:
		return Exhausted
	}
	return AtShare
}

// HoldsWholeRing reports whether one tenant may use all of the queue's max_messages, because the leader takes the room back by
// evicting. It evicts nothing for the jobs that NATS copies into a queue, so such a queue keeps its shares. See also
// [Store.AsRing].
func HoldsWholeRing(q *config.Queue) bool {
	return q.FairShare.Storage && q.Limits.Overflow == config.OverflowRing && q.Limits.MaxMessages > 0 && len(q.Subscribe)+len(q.Sources) == 0
}

// letterOverhead is about how many bytes a dead letter takes besides those of its job.
const letterOverhead = 1 << 10

// AsRing returns the ring s as its shares see it, given its dead letters.
//
// A ring cannot evict a failed job that waits to become a dead letter, so such jobs could lock other tenants out. A tenant
// may therefore exceed its usual share only by the jobs that the dead letters can certainly take. That is normally more than
// the ring holds. AsRing counts twice that number as free, because a lone tenant gets half of what is free.
func (s Store) AsRing(dead Store) Store {
	if dead.Limit.Bytes <= 0 {
		return s.WithoutCount()
	}
	if s.Limit.Count > 0 {
		spare := max(dead.Limit.Bytes/2-dead.Used.Bytes, 0) // no tenant is at its share before that is used
		s.Limit.Count += 2 * (spare / (s.Used.Bytes/max(s.Used.Count, 1) + letterOverhead))
	}
	return s
}

// A handler's first publishes are follow-ups, which continue its work. So does a modest fan-out; see
// [Store.AdmitsFanOut]. The rest are an import. If imports got more room too, each would take seven eighths of what is
// free, and three of them would lock all other tenants out.
const (
	followUpJobs  = 8         // this many are follow-ups, whatever their size
	followUpBytes = 128 << 10 // and so are further ones, up to this total
	// jobOverhead is about how many bytes a stored job takes besides its payload.
	jobOverhead = 256
)

// FollowUps counts what one run of a job has published. The zero value has counted nothing.
type FollowUps struct{ jobs, bytes int64 }

// Add counts a publish with a payload of the given size, and reports whether it is still a follow-up.
func (f *FollowUps) Add(size int) bool {
	return f.AddAll(api.Amount{Count: 1, Bytes: int64(size)})
}

// AddAll is like [FollowUps.Add] for several publishes, and reports on the last one.
func (f *FollowUps) AddAll(payloads api.Amount) bool {
	f.jobs += payloads.Count
	f.bytes += payloads.Bytes + payloads.Count*jobOverhead
	return f.jobs <= followUpJobs || f.bytes <= followUpBytes
}

// Total returns all that was counted.
func (f *FollowUps) Total() api.Amount { return api.Amount{Count: f.jobs, Bytes: f.bytes} }

// Store is the state of something that tenants share. A limit of 0 or less means that there is none.
type Store struct{ Used, Limit api.Amount }

// Pending describes the jobs that a publisher has checked, and will publish before the one that it checks now.
type Pending struct {
	Own    api.Amount // those of the same tenant
	Others api.Amount // those of other tenants
}

// All returns the pending jobs of all tenants.
func (p Pending) All() api.Amount { return sum(p.Own, p.Others) }

// WithOverhead returns p with the given number of bytes added for each job.
func (p Pending) WithOverhead(bytes int64) Pending {
	p.Own.Bytes += p.Own.Count * bytes
	p.Others.Bytes += p.Others.Count * bytes
	return p
}

// After returns the store as it will be once the pending jobs are in it.
func (s Store) After(p Pending) Store {
	s.Used = sum(s.Used, p.All())
	return s
}

func sum(a, b api.Amount) api.Amount {
	return api.Amount{Count: a.Count + b.Count, Bytes: a.Bytes + b.Bytes}
}

// Free returns what is left of the store. Without a limit, that is a very large number.
func (s Store) Free() api.Amount {
	free := func(limit, used int64) int64 {
		if limit <= 0 {
			return math.MaxInt64 / 4
		}
		return max(limit-used, 0)
	}
	return api.Amount{Count: free(s.Limit.Count, s.Used.Count), Bytes: free(s.Limit.Bytes, s.Used.Bytes)}
}

// FreeForNewWork returns the bytes of a stream of jobs that any publish may still use. The rest is for publishes that
// continue work. No share refuses a tenant's first job, so otherwise an import with many tenants could fill the stream,
// and no job that publishes another one could end.
func (s Store) FreeForNewWork() int64 {
	const divisor, maxReserved = 32, 4 << 20
	return s.Free().Bytes - min(max(s.Limit.Bytes, 0)/divisor, maxReserved)
}

// PressureOf returns the pressure of a tenant that holds the given amount. The tighter of the two limits decides.
func (s Store) PressureOf(held api.Amount) Pressure {
	ratio := func(held, used, free int64) int64 {
		if held = min(held, used); held > 0 && free == 0 {
			return int64(Exhausted)
		}
		return min(held/max(free, 1), int64(Exhausted))
	}
	free := s.Free()
	return Pressure(max(ratio(held.Count, s.Used.Count, free.Count), ratio(held.Bytes, s.Used.Bytes, free.Bytes), 0))
}

// WithoutCount returns the store without its limit on the number of messages.
func (s Store) WithoutCount() Store {
	s.Limit.Count = 0
	return s
}

// IsSmall reports whether the given amount is under 1 % of the store. A tenant that holds so little has not filled the
// store, so holding it back would not help.
func (s Store) IsSmall(held api.Amount) bool {
	small := func(held, limit int64) bool { return limit <= 0 || held*100 < limit }
	return small(held.Count, s.Limit.Count) && small(held.Bytes, s.Limit.Bytes)
}

// AdmitsFanOut reports whether a handler that has published the given amount still continues its work. Many small
// fan-outs can add up to an import, so they get no more room once all tenants together have exhausted the store.
func (s Store) AdmitsFanOut(published api.Amount) bool {
	return s.IsSmall(published) && s.PressureOf(s.Used) < Exhausted
}

// PressureUnlessSmall is like [Store.PressureOf], but returns 0 for a small amount.
func (s Store) PressureUnlessSmall(held api.Amount) Pressure {
	if s.IsSmall(held) {
		return 0
	}
	return s.PressureOf(held)
}

// IsCrowded reports whether the store is at least half full, so that a tenant can be at its share.
func (s Store) IsCrowded() bool { return s.PressureOf(s.Used) >= AtShare }

// Excess returns how many of its messages a tenant at its share must lose to be below it. Each one counts twice,
// because it also adds to what is free.
func (s Store) Excess(held api.Amount) int64 {
	free, meanSize := s.Free(), max(held.Bytes/max(held.Count, 1), 1)
	return max(held.Count-free.Count, (held.Bytes-free.Bytes)/meanSize, 0)/2 + 1
}

// Holding describes a tenant's part of the store for the API.
func (s Store) Holding(name api.Store, held api.Amount) api.Holding {
	return api.Holding{Store: name, Held: held, Used: s.Used, Limit: s.Limit, AtShare: s.PressureOf(held) >= AtShare}
}

// Report tells a queue's leader the pressure of a tenant in a stream. A pressure of 0 withdraws earlier reports.
type Report struct {
	Key      string    `json:"key"`
	Store    api.Store `json:"store"`
	Pressure Pressure  `json:"pressure"`
}
