// Package holds has the one table of the reasons for which a job waits.
//
// The queue finds out which reasons apply, as a [Set]. Everything that follows from a reason is in its [Row]. The
// scheduler and the status read the same sets and rows, so they cannot disagree.
package holds

import (
	"iter"
	"math/bits"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// Exemption says which limits do not apply to a job's next start, because the job has begun. Each value includes the
// ones before it.
type Exemption uint8

// The exemptions, the weakest first.
const (
	NotExempt   Exemption = iota
	FromStorage           // the job has left the backlog, so it frees storage only by ending
	FromBudgets           // the job has slept, and its attempt is paid for
	FromRates             // the job was interrupted for the sake of others
	FromAll               // no job has this exemption, so requiring it holds every job back
)

// Scope says whose jobs a reason applies to.
type Scope string

// The scopes.
const (
	OfQueue  Scope = "queue"
	OfTenant Scope = "tenant"
	OfKind   Scope = "kind"
	OfJob    Scope = "job"
)

// The values of [api.HeldBack.Because] that package api has no constant for.
const (
	NamePaused  = "paused"
	NameOrdered = "ordered"
)

// Reason is a reason for which a job waits. If several apply, a view that shows only one shows the first.
type Reason uint8

// The reasons. Those before Delay keep a job that is due from starting. The others are a job's own state.
const (
	QueuePaused Reason = iota
	TenantPaused
	KindPaused
	TenantSnoozed
	TenantInFlight
	TenantRate
	TenantBudget
	TenantStorage
	Quarantine
	Isolation
	Lock
	Order
	QueueSnoozed
	QueueInFlight
	SingleConsumer
	QueueRate
	QueueBudget
	JournalFull
	Headroom
	SlowStart
	SpareSlots
	Delay
	Backoff
	Sleep
	Signal
	GaveWay
	WorkerStopped
	StepBudget
	StepRoom
	count
)

// Row describes one reason.
type Row struct {
	Name  string // what the API shows: in held_back, in paused, or as the job's state
	Scope Scope
	// Exempt is the least exemption with which a job starts all the same.
	Exempt Exemption
	// Protects is true if nothing may end the job that would not end a running one, except a purge.
	Protects bool
	// Wakes is true if the command wake ends the wait.
	Wakes bool
	// CountsSlots is true if running jobs cause the hold, so a job that gives up its slot can have it back.
	CountsSlots bool
	// OpenEnded is true if nothing says how long the hold lasts, so no start can be predicted.
	OpenEnded bool
}

var table = [count]Row{
	QueuePaused:    {Name: NamePaused, Scope: OfQueue, Exempt: FromAll, OpenEnded: true},
	TenantPaused:   {Name: NamePaused, Scope: OfTenant, Exempt: FromAll, OpenEnded: true},
	KindPaused:     {Name: NamePaused, Scope: OfKind, Exempt: FromAll, OpenEnded: true},
	TenantSnoozed:  {Name: api.HeldBySnooze, Scope: OfTenant, Exempt: FromAll},
	TenantInFlight: {Name: api.HeldByInFlight, Scope: OfTenant, Exempt: FromAll, CountsSlots: true},
	TenantRate:     {Name: api.HeldByRate, Scope: OfTenant, Exempt: FromRates},
	TenantBudget:   {Name: api.HeldByCostRate, Scope: OfTenant, Exempt: FromBudgets},
	TenantStorage:  {Name: api.HeldByStorage, Scope: OfTenant, Exempt: FromStorage, OpenEnded: true},
	Quarantine:     {Name: api.HeldByIsolation, Scope: OfTenant, Exempt: FromAll, CountsSlots: true, OpenEnded: true},
	Isolation:      {Name: api.HeldByIsolation, Scope: OfJob, Exempt: FromAll, OpenEnded: true},
	Lock:           {Name: api.HeldByLock, Scope: OfJob, Exempt: FromAll, OpenEnded: true},
	Order:          {Name: NameOrdered, Scope: OfTenant, Exempt: FromAll, CountsSlots: true},
	QueueSnoozed:   {Name: api.HeldBySnooze, Scope: OfQueue, Exempt: FromAll},
	QueueInFlight:  {Name: api.HeldByInFlight, Scope: OfQueue, Exempt: FromAll, CountsSlots: true},
	SingleConsumer: {Name: NameOrdered, Scope: OfQueue, Exempt: FromAll, CountsSlots: true},
	QueueRate:      {Name: api.HeldByRate, Scope: OfQueue, Exempt: FromRates},
	QueueBudget:    {Name: api.HeldByCostRate, Scope: OfQueue, Exempt: FromBudgets},
	JournalFull:    {Name: api.HeldByStorage, Scope: OfQueue, Exempt: FromStorage, OpenEnded: true},
	Headroom:       {Name: api.HeldByHeadroom, Scope: OfQueue, Exempt: FromAll, CountsSlots: true},
	SlowStart:      {Name: api.HeldBySlowStart, Scope: OfTenant, Exempt: FromAll, CountsSlots: true},
	SpareSlots:     {Name: api.HeldBySpareSlots, Scope: OfTenant, Exempt: FromAll, CountsSlots: true},
	Delay:          {Name: string(api.JobDelayed), Scope: OfJob, Exempt: FromAll},
	Backoff:        {Name: string(api.JobRetrying), Scope: OfJob, Exempt: FromAll, Wakes: true},
	Sleep:          {Name: string(api.PauseSleep), Scope: OfJob, Exempt: FromAll},
	Signal:         {Name: string(api.PauseSignal), Scope: OfJob, Exempt: FromAll},
	GaveWay:        {Name: string(api.PauseGiveWay), Scope: OfJob, Exempt: FromAll, Protects: true},
	WorkerStopped:  {Name: string(api.PauseStopping), Scope: OfJob, Exempt: FromAll, Protects: true},
	StepBudget:     {Name: string(api.PauseBudget), Scope: OfJob, Exempt: FromAll, Protects: true},
	StepRoom:       {Name: string(api.PauseStorage), Scope: OfJob, Exempt: FromAll, Protects: true, Wakes: true},
}

// Row returns the reason's row, which must not be modified.
func (r Reason) Row() *Row { return &table[r] }

// If returns a set that holds only r if the condition is true, and otherwise the empty set.
func (r Reason) If(applies bool) Set {
	if applies {
		return 1 << r
	}
	return 0
}

// Set is a set of reasons. Combine sets with the operators for bits.
type Set uint32

// Every has all reasons.
const Every Set = 1<<count - 1

// KeepingSlots has the reasons that keep slots for other tenants. More workers would start a job that only these hold.
const KeepingSlots Set = 1<<SlowStart | 1<<SpareSlots

// CountingSlots has the reasons whose row has CountsSlots, and Pauses has those that an operator sets.
var (
	CountingSlots = Every.Where(func(r *Row) bool { return r.CountsSlots })
	Pauses        = Every.Where(func(r *Row) bool { return r.Name == NamePaused })
)

// Has reports whether r is in the set.
func (s Set) Has(r Reason) bool { return s&r.If(true) != 0 }

// First returns the first reason of a set that is not empty.
func (s Set) First() Reason { return Reason(bits.TrailingZeros32(uint32(s))) }

// All yields the set's reasons in their order.
func (s Set) All() iter.Seq[Reason] {
	return func(yield func(Reason) bool) {
		for rest := s; rest != 0 && yield(rest.First()); {
			rest &= rest - 1
		}
	}
}

// Where returns the reasons of the set whose rows match.
func (s Set) Where(match func(*Row) bool) (matching Set) {
	for r := range s.All() {
		matching |= r.If(match(r.Row()))
	}
	return matching
}

// Required returns the exemption that a job needs to start although all of the set's reasons apply.
func (s Set) Required() (e Exemption) {
	for r := range s.All() {
		e = max(e, r.Row().Exempt)
	}
	return e
}

// Blocking returns the reasons of the set that hold back a job with the given exemption.
func (s Set) Blocking(e Exemption) Set { return s.Where(func(r *Row) bool { return e < r.Exempt }) }

// IsOpenEnded reports whether a hold with the given name has [Row.OpenEnded].
func IsOpenEnded(name string) bool {
	return Every.Where(func(r *Row) bool { return r.Name == name && r.OpenEnded }) != 0
}

// HeldBackNames returns every value that [api.HeldBack.Because] can have, in alphabetical order.
func HeldBackNames() (names []string) {
	for r := range Delay {
		names = append(names, r.Row().Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
