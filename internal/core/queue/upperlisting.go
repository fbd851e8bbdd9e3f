package queue

import (
	"slices"
	"strconv"

	"github.com/fairlead/fairlead/internal/base/names"
)

// Listing a million subjects takes seconds. So the leader first lists the upper priority levels, which are usually
// small, and serves them while it waits for the complete listing.

// UpperFilters returns the subject filters of each priority level that can be listed by itself, the highest level first.
// The lowest level is never among them, because it also has all irregular subjects. A queue with a starvation guard has
// none, because the guard must know whether lower levels wait.
func (q *Queue) UpperFilters() [][]string {
	if q.def.StarvationGuard > 0 {
		return nil
	}
	filters := make([][]string, q.def.Levels-1)
	tokens := append([]string{names.NoPriority}, q.def.LevelNames...)
	for level := range filters {
		tokens = append(tokens, names.Class(level), strconv.Itoa(level))
	}
	for _, token := range tokens {
		if level := AddressOf(&q.def, token).Level; level < len(filters) && !slices.Contains(filters[level], token) {
			filters[level] = append(filters[level], token, token+".>")
		}
	}
	return filters
}

// LimitTo declares that the listing covers only the given levels, which are the first of [Queue.UpperFilters]. Its counts
// may include messages after its last sequence. A complete listing must follow.
func (l *Listing) LimitTo(upper [][]string) { l.upper = upper }

// HasUpperListing reports whether the queue has loaded a listing of its upper levels, and not yet the complete one. The
// caller may then call [Queue.Stored] and hand out jobs, even between the steps of [Queue.TakeIn]. Only jobs of those
// levels start.
func (q *Queue) HasUpperListing() bool { return q.backlog.AwaitsListing(q.def.Levels - 1) }

func (q *Queue) commitUpperListing(list *Listing) {
	current := q.UpperFilters() // the definition may have changed since the listing was requested
	if n := len(list.upper); n <= len(current) && slices.EqualFunc(list.upper, current[:n], slices.Equal) {
		q.backlog.CommitUpperLevels(n)
		q.sinceListing = &lateArrivals{counts: map[string]int{}}
	}
}

// lateArrivals records the messages that the queue has counted since the listing of its upper levels. Those that are
// newer than the complete listing must be added to its counts. A nil value records nothing.
type lateArrivals struct {
	inOrder []lateArrival
	counts  map[string]int // by subject
}

type lateArrival struct {
	subject string
	seq     uint64
}

func (a *lateArrivals) add(subject string, seq uint64) {
	if a != nil {
		a.inOrder = append(a.inOrder, lateArrival{subject, seq})
		a.counts[subject]++
	}
}

func (a *lateArrivals) dropUpTo(seq uint64) {
	for a != nil && len(a.inOrder) > 0 && a.inOrder[0].seq <= seq {
		a.counts[a.inOrder[0].subject]--
		a.inOrder = a.inOrder[1:]
	}
}

func (a *lateArrivals) on(subject string) int {
	if a == nil {
		return 0
	}
	return a.counts[subject]
}
