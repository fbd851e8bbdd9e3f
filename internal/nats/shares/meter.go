package shares

import (
	"cmp"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	creditDivisor = 16
	// lookLife is how long the result of a look is used.
	lookLife = time.Second
	// maxTenants is how many tenants a meter remembers at least, and maxWatched how many of those at their share it
	// keeps counting.
	maxTenants       = 16384
	maxWatched       = 256
	maxParallelLooks = 8
	// A tenant that writes nothing is counted again after at least recountRatio times as long as its last count took.
	recountRatio = 20
)

// Stream describes the stream of a [Meter].
type Stream struct {
	Wire *wire.Wire
	Name string
	// Filter returns the subject filter for the tenant with the given encoded key.
	Filter func(token string) string
	// OwnSubjects is true if each message has its own subject. Counting is costly then, so a refusal is reused.
	OwnSubjects bool
	// SparesSmall is true if a tenant that holds very little has no pressure; see [storage.Store.IsSmall].
	SparesSmall bool
	// UsableBytes returns how much of the stream's size limit writes can fill. It is nil if they can fill all of it.
	UsableBytes func(limit int64) int64
	// DeadLetters is the meter of the stream that the jobs of this one enter when they fail. [Meter.SetWholeCount] needs it.
	DeadLetters *Meter
	// Agents returns how many agents may write to the stream.
	Agents func() int
	// Changed is called when a tenant's pressure has changed. It must not block.
	Changed func()
}

// Meter decides whether a tenant may write to one stream. It is safe for concurrent use.
type Meter struct {
	stream Stream
	looks  chan struct{} // a semaphore
	// wholeCount is true while one tenant may use the stream's whole limit on messages. Its bytes are shared in any case.
	wholeCount atomic.Bool

	mu              sync.Mutex
	crowded         bool
	store           storage.Store // as of the last look
	grant           api.Amount    // the size of a credit, as of the last look
	common          api.Amount    // what is left of the credit that all tenants share
	inFlight        api.Amount    // admitted writes that a look may not include yet
	lookedAt        time.Time
	copies          copies
	renewal         chan struct{}      // closed when the look for the common credit ends; nil if there is none
	recent, earlier map[string]*tenant // by encoded key; earlier is dropped when recent is full
	watched         map[string]*tenant // tenants that are at their share, or were at the last call of Pressures
}

type tenant struct {
	sizes         storage.Sizes
	uncounted     api.Amount // written to the crowded stream since the tenant was last counted
	inFlight      api.Amount
	credit        api.Amount
	countedAt     time.Time
	countTook     time.Duration
	counted       *view // the last count, if the tenant was at its share
	sampledAt     time.Time
	awaitedCopies int64
	countFailed   bool
	counting      chan struct{} // closed when the running count ends; nil if there is none
	excess        int64
	pressure      storage.Pressure
	byBytes       storage.Pressure // what the pressure would be without a limit on messages
}

// New returns a meter that has not looked at its stream yet.
func New(s Stream) *Meter {
	return &Meter{stream: s, looks: make(chan struct{}, maxParallelLooks), recent: map[string]*tenant{}, watched: map[string]*tenant{}}
}

func add(a *api.Amount, count, bytes int64) { a.Count, a.Bytes = a.Count+count, a.Bytes+bytes }
func minus(a, b api.Amount) api.Amount {
	return api.Amount{Count: a.Count - b.Count, Bytes: a.Bytes - b.Bytes}
}
func divide(a api.Amount, by int64) api.Amount {
	return api.Amount{Count: a.Count / by, Bytes: a.Bytes / by}
}
func covers(credit api.Amount, size int64) bool { return credit.Count > 0 && credit.Bytes >= size }

func (m *Meter) tenantLocked(token string) *tenant {
	t := m.recent[token]
	if t != nil {
		return t
	}
	if t = cmp.Or(m.watched[token], m.earlier[token]); t == nil {
		t = new(tenant)
	}
	if len(m.recent) == maxTenants {
		m.recent, m.earlier = map[string]*tenant{}, m.recent
	}
	m.recent[strings.Clone(token)] = t
	return t
}

// Permit allows one write. The zero value stands for a write that no meter has counted.
type Permit struct {
	meter  *Meter
	tenant *tenant
	size   int64
}

// Done must be called once, when the write has its result.
func (p Permit) Done() {
	if p.meter != nil {
		p.meter.mu.Lock()
		defer p.meter.mu.Unlock()
		add(&p.meter.inFlight, -1, -p.size)
		add(&p.tenant.inFlight, -1, -p.size)
	}
}

func (m *Meter) permitLocked(t *tenant, size int64) Permit {
	t.sizes.Add(size)
	add(&m.inFlight, 1, size)
	add(&t.inFlight, 1, size)
	add(&m.common, -1, -size)
	add(&t.credit, -1, -size)
	if m.crowded {
		add(&t.uncounted, 1, size)
	}
	return Permit{m, t, size}
}

// Try admits a write of the given size in bytes if a credit covers it, and if the tenant's pressure is below the given
// limit. It does not block. If it returns false, [Meter.Admit] decides.
func (m *Meter) Try(token string, size int64, limit storage.Pressure) (Permit, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.tryLocked(m.tenantLocked(token), size, limit)
}

func (m *Meter) tryLocked(t *tenant, size int64, limit storage.Pressure) (Permit, bool) {
	stale := time.Since(m.lookedAt) >= lookLife
	if m.renewal == nil && (stale || m.common.Count < m.grant.Count/2 || m.common.Bytes < m.grant.Bytes/2) {
		m.renewal = make(chan struct{})
		go m.renew()
	}
	small := !m.crowded || t.pressure == 0 && covers(minus(divide(m.grant, creditDivisor), t.uncounted), size)
	own := t.countFailed || t.pressure < limit && covers(t.credit, size)
	if small && covers(m.common, size) || own && time.Since(t.countedAt) < lookLife {
		return m.permitLocked(t, size), true
	}
	return Permit{}, false
}

// Admit is like [Meter.Try], but asks NATS if no credit covers the write. It returns false if the tenant's pressure has
// reached the limit. It waits for the tenant's earlier permits if they exceed a credit, so the caller must hold none
// that only it can end.
func (m *Meter) Admit(token string, size int64, limit storage.Pressure) (Permit, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.tenantLocked(token)
	for began, renewed := time.Now(), false; ; {
		if p, ok := m.tryLocked(t, size, limit); ok {
			return p, true
		}
		switch {
		case m.stream.OwnSubjects && t.pressure >= limit && time.Since(t.countedAt) < lookLife:
			return Permit{}, false
		case m.renewal != nil && !renewed:
			m.awaitLocked(m.renewal)
			renewed = true
		case t.counting != nil:
			m.awaitLocked(t.counting)
		case !covers(minus(m.grant, t.inFlight), size) && t.inFlight.Count > 0 && time.Since(began) < lookLife:
			m.mu.Unlock()
			time.Sleep(time.Millisecond) // a count would miss the writes in flight
			m.mu.Lock()
		default:
			if m.countLocked(token, t); t.pressure >= limit && !t.countFailed {
				return Permit{}, false
			}
			return m.permitLocked(t, size), true
		}
	}
}

// Note counts a write that has happened and cannot be refused. If it is time to count the tenant, that happens in the
// background.
func (m *Meter) Note(token string, size int64) {
	m.mu.Lock()
	t := m.tenantLocked(token)
	p, ok := m.tryLocked(t, size, storage.Unlimited)
	if !ok {
		p = m.permitLocked(t, size)
		m.startCountLocked(token, t)
	}
	m.mu.Unlock()
	p.Done()
}

// Count returns how many messages a tenant at its share had when it was last counted. It returns 0 for other tenants.
func (m *Meter) Count(token string) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if v := m.tenantLocked(token).counted; v != nil {
		return v.count
	}
	return 0
}

// Expire makes the tenant's next write ask NATS. Call it after deleting some of the tenant's messages.
func (m *Meter) Expire(token string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.tenantLocked(token)
	if t.counting != nil { // that count may have begun before the deletion
		m.awaitLocked(t.counting)
	}
	t.countedAt = time.Time{}
}

// HasWholeCount reports whether one tenant may use the stream's whole limit on messages.
func (m *Meter) HasWholeCount() bool { return m.wholeCount.Load() }

// SetWholeCount says whether one tenant may use the stream's whole limit on messages, as far as the dead letters allow that.
// A change ends all credits.
func (m *Meter) SetWholeCount(whole bool) {
	if m.wholeCount.Swap(whole) == whole {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.common, m.lookedAt = api.Amount{}, time.Time{}
	for _, tenants := range []map[string]*tenant{m.recent, m.earlier} {
		for _, t := range tenants {
			t.countedAt = time.Time{}
		}
	}
}

// IsByCount reports whether only the stream's limit on messages had brought the tenant to the given pressure, when it was last
// counted.
func (m *Meter) IsByCount(token string, limit storage.Pressure) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.tenantLocked(token)
	return t.pressure >= limit && t.byBytes < limit
}

// Excess returns how many messages the tenant had to lose to be below its share, when it was last counted.
func (m *Meter) Excess(token string) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.tenantLocked(token).excess
}

// Pressures returns the pressures of the tenants that are at their share, by encoded key, and once 0 for a tenant that
// no longer is. It has them counted again in the background, so call it about once a second while it returns any.
func (m *Meter) Pressures() map[string]storage.Pressure {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := map[string]storage.Pressure{}
	for token, t := range m.watched {
		if all[token] = t.pressure; t.pressure > 0 && time.Since(t.countedAt) >= max(lookLife, recountRatio*t.countTook) {
			m.startCountLocked(token, t)
		}
	}
	maps.DeleteFunc(m.watched, func(_ string, t *tenant) bool { return t.pressure == 0 })
	return all
}

// awaitLocked releases the mutex until done is closed.
func (m *Meter) awaitLocked(done <-chan struct{}) {
	m.mu.Unlock()
	defer m.mu.Lock()
	<-done
}

func (m *Meter) countLocked(token string, t *tenant) {
	m.startCountLocked(token, t)
	m.awaitLocked(t.counting)
}
