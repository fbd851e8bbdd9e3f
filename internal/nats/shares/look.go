package shares

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// sampleLife is how long the size of a tenant's stored message is used before another one is read.
const sampleLife = 10 * time.Second

// view is the result of a look. After an error it is a store without limits.
type view struct {
	storage.Store
	count       int64  // the messages that match the look's filter
	first, last uint64 // the stream's sequences
}

// look asks NATS for the state of the stream. The filter may be empty.
func (m *Meter) look(ctx context.Context, filter string) (v view, _ error) {
	offset := 0
	if m.stream.OwnSubjects {
		offset = math.MaxInt32 // a page beyond the end holds only the number of subjects
	}
	info, err := m.stream.Wire.Info(ctx, m.stream.Name, filter, offset)
	if err != nil {
		return v, err
	}
	if m.stream.OwnSubjects {
		v.count = int64(info.Total)
	}
	for _, n := range info.State.Subjects {
		v.count += int64(n)
	}
	v.Store = info.Store()
	v.first, v.last = info.State.FirstSeq, info.State.LastSeq
	return v, nil
}

// lookAtTenant counts a tenant's messages. If this agent knows too little about their sizes, it also reads two of them.
func (m *Meter) lookAtTenant(ctx context.Context, token string, t *tenant) (view, error) {
	filter := m.stream.Filter(token)
	v, err := m.look(ctx, filter)
	m.mu.Lock()
	needed := t.sizes.NeedsSample(v.count) && time.Since(t.sampledAt) >= sampleLife
	m.mu.Unlock()
	if !needed {
		return v, err
	}
	size := 0
	for _, from := range []uint64{v.first, (v.first + v.last) / 2} {
		// The newest message may be the very write whose size is in doubt. Without a sample, the estimate uses the means.
		if stored, _ := m.stream.Wire.Read(ctx, m.stream.Name, wire.Look{Seq: from, Filter: filter}); stored != nil && (size == 0 || stored.Seq < (from+v.last)/2) {
			size = max(size, (&nats.Msg{Subject: stored.Subject, Header: stored.Header, Data: stored.Data}).Size()+wire.StoredOverhead)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	t.sizes.SetSample(int64(size))
	t.sampledAt = time.Now()
	return v, nil
}

// lookUnlessUnchanged is like lookAtTenant, but reuses a costly count while no message has entered or left the stream.
func (m *Meter) lookUnlessUnchanged(ctx context.Context, token string, t *tenant) (view, error) {
	if last := t.counted; last != nil && m.stream.OwnSubjects { // only the running count writes that field
		if v, err := m.look(ctx, ""); err != nil || v.last == last.last && v.Used == last.Used {
			v.count = last.count
			return v, err
		}
	}
	return m.lookAtTenant(ctx, token, t)
}

// Satisfies reports whether the stream meets a condition once the admitted writes are stored. It asks NATS before it
// says no.
func (m *Meter) Satisfies(ctx context.Context, condition func(storage.Store) bool) bool {
	if condition(m.LastSeen()) {
		return true
	}
	m.mu.Lock()
	inFlight := m.inFlight
	m.mu.Unlock()
	v, _ := m.look(ctx, "")
	add(&v.Used, inFlight.Count, inFlight.Bytes)
	return condition(v.Store)
}

// LastSeen returns the stream's state as of the last look, with the writes that are in flight.
func (m *Meter) LastSeen() storage.Store {
	m.mu.Lock()
	defer m.mu.Unlock()
	store := m.store
	add(&store.Used, m.inFlight.Count, m.inFlight.Bytes)
	return store
}

func (m *Meter) pressureOf(held api.Amount, in storage.Store) storage.Pressure {
	if usable := in; m.stream.UsableBytes != nil { // the last eighth of the limit may leave other tenants nothing
		usable.Limit.Bytes = m.stream.UsableBytes(in.Limit.Bytes)
		if in.PressureOf(held) >= storage.AtShare && usable.PressureOf(held) >= storage.Exhausted {
			return storage.Exhausted
		}
	}
	if m.stream.SparesSmall {
		return in.PressureUnlessSmall(held)
	}
	return in.PressureOf(held)
}

// DeadLetters asks NATS for the state of the stream's dead letters. If they do not answer, that must not hold up publishes, so
// they count as unlimited.
func (m *Meter) DeadLetters(ctx context.Context) storage.Store {
	ctx, cancel := context.WithTimeout(ctx, lookLife/2)
	defer cancel()
	v, _ := m.stream.DeadLetters.look(ctx, "")
	return v.Store
}

// deadLettersIfWhole is like [Meter.DeadLetters], but returns nil without a request unless [Meter.HasWholeCount].
func (m *Meter) deadLettersIfWhole(ctx context.Context) *storage.Store {
	if !m.wholeCount.Load() {
		return nil
	}
	return new(m.DeadLetters(ctx))
}

// applyLocked takes the size of credits from a view, to whose use it first adds the copies that have yet to arrive.
func (m *Meter) applyLocked(v *view, dead *storage.Store, agents int) {
	maxFree := int64(math.MaxInt64)
	if dead != nil && m.wholeCount.Load() {
		v.Store = v.AsRing(*dead)
		if dead.Limit.Bytes > 0 { // the next jobs may be far larger than those in the ring
			maxFree = dead.Limit.Bytes / 2
		}
	}
	awaited := m.copies.update(v.last)
	add(&v.Used, awaited.Count, awaited.Bytes)
	m.store = v.Store
	free := v.Free()
	free.Bytes = min(free.Bytes, maxFree)
	m.grant, m.crowded = divide(free, creditDivisor*int64(max(agents, 1))), v.IsCrowded()
}

// renew replaces the credit that all tenants share.
func (m *Meter) renew() {
	v, err := m.look(context.Background(), "")
	dead, agents := m.deadLettersIfWhole(context.Background()), m.stream.Agents()
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil { // otherwise the old size is granted again
		m.applyLocked(&v, dead, agents)
	}
	m.common, m.lookedAt = minus(m.grant, m.inFlight), time.Now()
	close(m.renewal)
	m.renewal = nil
}

// startCountLocked has the tenant counted in the background, unless that is under way.
func (m *Meter) startCountLocked(token string, t *tenant) {
	if t.counting == nil {
		t.counting = make(chan struct{})
		go m.count(token, t)
	}
}

// count updates the tenant's pressure, and grants it a credit. After an error, the pressure stays as it was.
func (m *Meter) count(token string, t *tenant) {
	ctx, cancel := context.WithTimeout(context.Background(), wire.AnswerWait) // this includes the wait for a slot
	defer cancel()
	m.looks <- struct{}{}
	began := time.Now()
	v, err := m.lookUnlessUnchanged(ctx, token, t)
	dead := m.deadLettersIfWhole(ctx)
	<-m.looks
	agents := m.stream.Agents()
	m.mu.Lock()
	defer m.mu.Unlock()
	close(t.counting)
	t.counting, t.countedAt, t.countFailed = nil, time.Now(), err != nil
	if err != nil {
		return
	}
	m.applyLocked(&v, dead, agents)
	t.awaitedCopies = min(t.awaitedCopies, m.copies.awaited.Count)
	count, before := v.count+t.awaitedCopies, t.pressure
	held := api.Amount{Count: count, Bytes: t.sizes.Estimate(count, v.Store)}
	t.pressure, t.excess = m.pressureOf(held, v.Store), v.Excess(held)
	t.byBytes = m.pressureOf(held, v.WithoutCount())
	if t.counted = nil; t.pressure > 0 {
		t.counted, t.countTook = &v, min(time.Since(began), lookLife/2)
	}
	t.credit, t.uncounted = minus(m.grant, t.inFlight), api.Amount{}
	if t.pressure > 0 && len(m.watched) < maxWatched {
		m.watched[strings.Clone(token)] = t
	}
	if t.pressure != before {
		m.stream.Changed()
	}
}

// Holding asks NATS what the tenant holds. It grants and refuses nothing. Errors wrap those of package wire.
func (m *Meter) Holding(ctx context.Context, name api.Store, token string) (api.Holding, error) {
	m.mu.Lock()
	t := m.tenantLocked(token)
	m.mu.Unlock()
	v, err := m.lookAtTenant(ctx, token, t)
	m.mu.Lock()
	defer m.mu.Unlock()
	h := v.Holding(name, api.Amount{Count: v.count, Bytes: t.sizes.Estimate(v.count, v.Store)})
	h.AtShare = m.pressureOf(h.Held, v.Store) >= storage.AtShare
	return h, err
}

// RefusalAfter asks NATS what the tenant holds. It returns the error of a write if the tenant's pressure reaches the limit once
// the pending jobs are stored, and otherwise nil. As for a write, a failed count admits the job.
func (m *Meter) RefusalAfter(ctx context.Context, token string, pending storage.Pending, limit storage.Pressure) *wire.FullError {
	h, err := m.Holding(ctx, "", token)
	add(&h.Held, pending.Own.Count, pending.Own.Bytes)
	store := storage.Store{Used: h.Used, Limit: h.Limit}.After(pending)
	if err != nil || m.pressureOf(h.Held, store) < limit {
		return nil
	}
	return &wire.FullError{Reason: wire.FullShare, ByCount: m.pressureOf(h.Held, store.WithoutCount()) < limit}
}
