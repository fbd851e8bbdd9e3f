package queue

import (
	"container/heap"
	"math"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/jobs"
)

// census keeps sums and rankings over all tenants. A change only marks its tenant; the next question recounts the marked ones. So a
// question costs in proportion to what has changed since the last one, however many tenants there are.
type census struct {
	marked   []*tenant
	runnable []int    // by level: jobs that no limit of their tenant holds
	bySize   ranking  // tenants that have jobs
	byHeld   ranking  // tenants that a limit holds, by what waits
	byAge    ranking  // tenants with runnable jobs, by the oldest one
	snoozed  []string // the keys that were snoozed last, where tenants are not told apart
	unkeyed  keyCount
}

// The rankings in which a tenant has a standing.
const (
	sizeRanking = iota
	heldRanking
	ageRanking
	rankings
)

// listedSnoozes bounds census.snoozed.
const listedSnoozes = 32

func newCensus(levels int) census {
	return census{
		runnable: make([]int, levels),
		bySize:   ranking{which: sizeRanking},
		byHeld:   ranking{which: heldRanking},
		byAge:    ranking{which: ageRanking},
	}
}

// mark notes that a tenant's jobs or limits may have changed.
func (c *census) mark(t *tenant) {
	if !t.marked {
		t.marked = true
		c.marked = append(c.marked, t)
	}
}

func (c *census) noteSnooze(key string) {
	if !slices.Contains(c.snoozed, key) {
		c.snoozed = slices.Insert(c.snoozed[:min(len(c.snoozed), listedSnoozes-1)], 0, key)
	}
}

// recount brings the census up to date.
func (q *Queue) recount() {
	for _, t := range q.census.marked {
		t.marked = false
		q.recountTenant(t)
	}
	q.census.marked = nil
}

func (q *Queue) recountTenant(t *tenant) {
	c := &q.census
	room := t.pace.atOnce(math.MaxInt)
	if t.most > 0 {
		room = max(min(room, t.most-t.inFlight()), 0)
	}
	if t.quarantined {
		room = min(room, 1)
	}
	var size, held, age int64
	for _, s := range t.shares {
		waiting, runnable := s.waiting(), 0
		size += int64(waiting + s.jobs.Len() - s.jobs.Count(jobs.Ready))
		held += int64(waiting)
		if first := s.firstRunnable(); first != 0 && waiting > 0 {
			runnable = min(waiting, room)
			room -= runnable
			age = max(age, math.MaxInt64-int64(first))
		}
		c.runnable[s.level] += runnable - s.runnable
		s.runnable = runnable
	}
	switch q.tenantLimit(t) {
	case "":
		held = 0
	case api.HeldBySnooze: // the job that caused it may be the only one
		held += int64(t.sum(later))
	}
	c.bySize.set(t, size)
	c.byHeld.set(t, held)
	c.byAge.set(t, age)
}

// firstRunnable returns the sequence of a share's oldest job that could start, or a lower bound of it; 0 if there is none.
func (s *share) firstRunnable() (seq uint64) {
	if s.awake {
		seq = s.order
	}
	for _, degree := range isolated {
		if first := s.jobs.NextReady(degree, 0); s.inLane[degree] && (seq == 0 || first < seq) {
			seq = first
		}
	}
	return seq
}

// standing is a tenant's place in a ranking.
type standing struct {
	score int64 // 0: it is not ranked
	index int
}

// ranking is a heap of tenants: the highest score first, then by key.
type ranking struct {
	which   int
	tenants []*tenant
}

func (r *ranking) set(t *tenant, score int64) {
	s := &t.standings[r.which]
	was := s.score
	s.score = score
	switch {
	case was == score:
	case was == 0:
		heap.Push(r, t)
	case score == 0:
		heap.Remove(r, s.index)
	default:
		heap.Fix(r, s.index)
	}
}

// top returns the first n tenants in order.
func (r *ranking) top(n int) (list []*tenant) {
	for len(list) < n && r.Len() > 0 {
		list = append(list, heap.Pop(r).(*tenant))
	}
	for _, t := range list {
		heap.Push(r, t)
	}
	return list
}

func (r *ranking) Len() int { return len(r.tenants) }

func (r *ranking) Less(i, j int) bool {
	a, b := r.tenants[i], r.tenants[j]
	if x, y := a.standings[r.which].score, b.standings[r.which].score; x != y {
		return x > y
	}
	return a.key < b.key
}

func (r *ranking) Swap(i, j int) {
	r.tenants[i], r.tenants[j] = r.tenants[j], r.tenants[i]
	r.tenants[i].standings[r.which].index = i
	r.tenants[j].standings[r.which].index = j
}

func (r *ranking) Push(x any) {
	t := x.(*tenant)
	t.standings[r.which].index = len(r.tenants)
	r.tenants = append(r.tenants, t)
}

func (r *ranking) Pop() any {
	last := len(r.tenants) - 1
	t := r.tenants[last]
	r.tenants[last] = nil
	r.tenants = r.tenants[:last]
	return t
}
