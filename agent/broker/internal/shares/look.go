package shares

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/storage"
)

// look returns the state of the stream, and the number of messages that match the filter, which may be empty. After an
// error, it returns a store without limits.
func (m *Meter) look(ctx context.Context, filter string) (_ storage.Store, count int64, _ error) {
	offset := 0
	if m.stream.OwnSubjects {
		offset = math.MaxInt32 // a page beyond the end holds only the number of subjects
	}
	info, err := m.stream.Wire.Info(ctx, m.stream.Name, filter, offset)
	if err != nil {
		return storage.Store{}, 0, err
	}
	if m.stream.OwnSubjects {
		count = int64(info.Total)
	}
	for _, n := range info.State.Subjects {
		count += int64(n)
	}
	return storage.Store{
		Used:  api.Amount{Count: int64(info.State.Messages), Bytes: int64(info.State.Bytes)},
		Limit: api.Amount{Count: max(info.Config.MaxMessages, 0), Bytes: max(info.Config.MaxBytes, 0)},
	}, count, nil
}

func (m *Meter) creditIn(s storage.Store) api.Amount {
	return divide(s.Free(), creditDivisor*int64(max(m.stream.Agents(), 1)))
}

// renew replaces the credit that all tenants share.
func (m *Meter) renew() {
	store, _, err := m.look(context.Background(), "")
	grant := m.creditIn(store)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil || m.grant == (api.Amount{}) { // otherwise the old size is granted again
		m.grant, m.crowded = grant, store.IsCrowded()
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

// count updates the tenant's pressure, and grants it a credit.
func (m *Meter) count(token string, t *tenant) {
	ctx, cancel := context.WithTimeout(context.Background(), wire.AnswerWait) // this includes the wait for a slot
	defer cancel()
	m.looks <- struct{}{}
	store, count, err := m.look(ctx, m.stream.Filter(token))
	<-m.looks
	grant := m.creditIn(store)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil {
		m.grant, m.crowded = grant, store.IsCrowded()
	}
	held, before := api.Amount{Count: count, Bytes: t.sizes.Estimate(count, store)}, t.pressure
	t.pressure, t.excess = store.PressureOf(held), store.Excess(held)
	t.credit, t.uncounted, t.countedAt = minus(m.grant, t.inFlight), api.Amount{}, time.Now()
	if t.pressure > 0 && len(m.watched) < maxWatched {
		m.watched[strings.Clone(token)] = t
	}
	if t.pressure != before {
		m.stream.Changed()
	}
	close(t.counting)
	t.counting = nil
}

// Holding asks NATS what the tenant holds. It changes nothing. Errors wrap those of package wire.
func (m *Meter) Holding(ctx context.Context, name api.Store, token string) (api.Holding, error) {
	store, count, err := m.look(ctx, m.stream.Filter(token))
	m.mu.Lock()
	defer m.mu.Unlock()
	return store.Holding(name, api.Amount{Count: count, Bytes: m.tenantLocked(token).sizes.Estimate(count, store)}), err
}
