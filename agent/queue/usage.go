package queue

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// Usage is what a queue, a level or a tenant has done on all agents. The counters only grow, from Since on; take differences for rates.
type Usage struct {
	Since    time.Time `json:"since,omitzero"`     // when the leader began, or began to count this tenant
	Started  uint64    `json:"started,omitempty"`  // deliveries
	Ended    uint64    `json:"ended,omitempty"`    // deliveries that freed their slot, for any reason
	Acked    uint64    `json:"acked,omitempty"`    // of those
	Failed   uint64    `json:"failed,omitempty"`   // of those: nacked, rejected, lost or timed out
	TimedOut uint64    `json:"timeouts,omitempty"` // of the failed
	Crashed  uint64    `json:"crashed,omitempty"`  // of the failed: ended with their session or agent
	Snoozed  uint64    `json:"snoozed,omitempty"`  // of the ended
	Cost     uint64    `json:"cost,omitempty"`     // of the ended, as corrected

	WorkerSeconds float64 `json:"worker,omitempty"` // slots held, including by jobs that still run
	RunSeconds    float64 `json:"run,omitempty"`    // the durations of the ended
	// WaitSeconds adds up how long the started had waited since they were stored, or since they could be retried.
	WaitSeconds float64 `json:"wait,omitempty"`
	// AgeSeconds adds up the time since the started were stored, including earlier attempts and backoffs.
	AgeSeconds float64 `json:"age,omitempty"`

	// RecentSeconds and RecentStarts are WorkerSeconds and Started with a half-life of half a minute. Divide a tenant's by the queue's for
	// its current share.
	RecentSeconds float64 `json:"recent_worker,omitempty"`
	RecentStarts  float64 `json:"recent_started,omitempty"`
}

const (
	halfLife = 30 * time.Second
	// meteredTenants bounds how many tenants without jobs in flight are counted. Beyond it, the half with the least recent time goes.
	meteredTenants = 1 << 14
)

// meter keeps a Usage. No decision depends on it.
type meter struct {
	Usage
	key     string
	running int
	at      journal.Instant // up to when the slots are counted
}

func newMeter(now journal.Instant, key string) *meter {
	return &meter{Usage: Usage{Since: now.Time()}, key: key, at: now}
}

// update counts the time since the last call. All meters halve at the same instants, so their recent figures add up.
func (m *meter) update(now journal.Instant) {
	if now == m.at {
		return
	}
	const period = journal.Instant(halfLife)
	held := func(d journal.Instant) float64 { return float64(m.running) * float64(d) / float64(time.Second) }
	m.WorkerSeconds += held(now - m.at)
	if halvings := now/period - m.at/period; halvings > 0 {
		left := math.Ldexp(1, -int(halvings))
		m.RecentStarts *= left
		m.RecentSeconds = (m.RecentSeconds+held(period-m.at%period))*left + held(period)*(1-2*left)
		m.at = now - now%period
	}
	m.RecentSeconds += held(now - m.at)
	m.at = now
}

func (m *meter) read(now journal.Instant) Usage {
	if m == nil {
		return Usage{}
	}
	m.update(now)
	return m.Usage
}

// meters count for the queue, its levels and its busiest tenants, also where tenants are not told apart.
type meters struct {
	queue   *meter
	levels  []*meter
	tenants map[string]*meter
	last    *meter // of the tenant that was asked for last
	busy    int    // tenants that had jobs in flight when some were last dropped
}

// reset forgets what is in flight, and keeps the counters.
func (u *meters) reset(now journal.Instant, levels int) {
	if u.queue == nil {
		u.queue, u.tenants = newMeter(now, ""), map[string]*meter{}
	}
	for len(u.levels) < levels {
		u.levels = append(u.levels, newMeter(now, ""))
	}
	for _, m := range slices.AppendSeq(append([]*meter{u.queue}, u.levels...), maps.Values(u.tenants)) {
		m.update(now)
		m.running = 0
	}
}

// of returns the meters that count a job, up to date.
func (u *meters) of(now journal.Instant, level int, key string) [3]*meter {
	if u.last == nil || u.last.key != key {
		u.last = u.tenants[key]
	}
	if u.last == nil {
		u.makeRoom(now)
		u.last = newMeter(now, key)
		u.tenants[key] = u.last
	}
	all := [...]*meter{u.queue, u.levels[level], u.last}
	for _, m := range all {
		m.update(now)
	}
	return all
}

func (u *meters) makeRoom(now journal.Instant) {
	if len(u.tenants) < meteredTenants+u.busy {
		return
	}
	idle := make([]*meter, 0, len(u.tenants))
	for _, m := range u.tenants { // sorted below
		if m.running == 0 {
			m.update(now)
			idle = append(idle, m)
		}
	}
	u.busy = len(u.tenants) - len(idle)
	slices.SortFunc(idle, busier)
	for _, m := range idle[min(len(idle), meteredTenants/2):] {
		delete(u.tenants, m.key)
	}
}

func busier(a, b *meter) int {
	if a.RecentSeconds != b.RecentSeconds {
		return cmp.Compare(b.RecentSeconds, a.RecentSeconds)
	}
	return cmp.Compare(a.key, b.key)
}

// busiest returns the n tenants with the most recent worker time.
func (u *meters) busiest(now journal.Instant, n int) (top []*meter) {
	if n <= 0 {
		return nil
	}
	for _, m := range u.tenants { // kept in order
		if m.update(now); len(top) < n || busier(m, top[n-1]) < 0 {
			i, _ := slices.BinarySearchFunc(top, m, busier)
			top = slices.Insert(top[:min(len(top), n-1)], i, m)
		}
	}
	return top
}

func (u *meters) resume(now journal.Instant, level int, key string) {
	for _, m := range u.of(now, level, key) {
		m.running++
	}
}

func (u *meters) start(now journal.Instant, level int, key string, wait, age time.Duration) {
	for _, m := range u.of(now, level, key) {
		m.running++
		m.Started++
		m.RecentStarts++
		m.WaitSeconds += wait.Seconds()
		m.AgeSeconds += age.Seconds()
	}
}

func (u *meters) end(now journal.Instant, level int, key string, held time.Duration) {
	for _, m := range u.of(now, level, key) {
		m.running--
		m.Ended++
		m.RunSeconds += held.Seconds()
	}
}

// settle counts the outcome of a delivery.
func (u *meters) settle(now journal.Instant, level int, key string, s *Settlement, cost int64) {
	for _, m := range u.of(now, level, key) {
		m.Cost += uint64(cost)
		switch s.Result {
		case Ack:
			m.Acked++
		case Snooze:
			m.Snoozed++
		case TimedOut:
			m.TimedOut++
			m.Failed++
		case Nack, Reject, Lost:
			m.Failed++
		}
		if s.Crashed {
			m.Crashed++
		}
	}
}
