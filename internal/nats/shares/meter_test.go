package shares

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/natstest"
)

// fakeStream has room for 1,000 messages, and all that it holds belong to the tenant "busy".
type fakeStream struct {
	held   atomic.Int64
	counts atomic.Int64 // the requests that have counted a tenant
	broken atomic.Bool
}

func (s *fakeStream) info(request []byte) []byte {
	if s.broken.Load() {
		return []byte(`{"error":{"code":500,"err_code":10051,"description":"broken"}}`)
	}
	held, total := s.held.Load(), int64(0)
	if bytes.Contains(request, []byte("tenant.")) {
		s.counts.Add(1)
	}
	if bytes.Contains(request, []byte("tenant.busy")) {
		total = held
	}
	return fmt.Appendf(nil, `{"config":{"max_msgs":1000},"state":{"messages":%d,"bytes":%d,"last_seq":1000},"total":%d}`, held, 100*held, total)
}

func withMeter(t *testing.T, held int64, test func(*testing.T, *Meter, *fakeStream)) {
	bubble.Test(t, func(t *testing.T) {
		nc, stream := natstest.StartCoreServer(t, 0), new(fakeStream)
		stream.held.Store(held)
		if _, err := nc.Subscribe("$JS.API.STREAM.INFO.S", func(m *nats.Msg) { _ = m.Respond(stream.info(m.Data)) }); err != nil {
			t.Fatal(err)
		}
		w, err := wire.New(nc, "", func(rights.Direction, string) rights.Permission { return rights.Permission{} })
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		filter := func(token string) string { return "tenant." + token }
		test(t, New(Stream{Wire: w, Name: "S", OwnSubjects: true, Filter: filter, Agents: func() int { return 1 }, Changed: func() {}}), stream)
		time.Sleep(time.Minute) // lets the requests in the background end
	})
}

// fill writes until the meter refuses the busy tenant, and returns what the stream then holds.
func fill(m *Meter, s *fakeStream, limit storage.Pressure) int64 {
	for s.held.Load() < 1000 {
		permit, ok := m.Admit("busy", 100, limit)
		if !ok {
			break
		}
		s.held.Add(1)
		permit.Done()
		time.Sleep(time.Millisecond)
	}
	return s.held.Load()
}

func TestATenantIsRefusedWithinOneCreditOfItsLimit(t *testing.T) {
	withMeter(t, 0, func(t *testing.T, m *Meter, s *fakeStream) {
		if held := fill(m, s, storage.AtShare); held < 500 || held > 540 {
			t.Errorf("an ordinary publish was refused at %d messages, want about 500", held)
		}
		if held := fill(m, s, storage.Exhausted); held < 875 || held > 890 {
			t.Errorf("a handler's publish was refused at %d messages, want about 875", held)
		}
		if _, ok := m.Admit("quiet", 100, storage.AtShare); !ok {
			t.Error("another tenant was refused")
		}
	})
}

func TestATenantAtItsShareIsCountedAgainOnlyAfterAChange(t *testing.T) {
	withMeter(t, 600, func(t *testing.T, m *Meter, s *fakeStream) {
		afterAMinute := func() storage.Pressure {
			for range 60 {
				m.Pressures()
				time.Sleep(time.Second)
			}
			return m.Pressures()["busy"]
		}
		fill(m, s, storage.AtShare)
		s.counts.Store(0)
		if pressure := afterAMinute(); pressure < storage.AtShare || s.counts.Load() != 0 {
			t.Errorf("at rest, the pressure is %v after %d counts", pressure, s.counts.Load())
		}
		s.held.Store(100)
		if pressure := afterAMinute(); pressure != 0 || s.counts.Load() != 1 {
			t.Errorf("after messages have left, the pressure is %v after %d counts", pressure, s.counts.Load())
		}
	})
}

func TestAFailedLookAdmitsTheWrite(t *testing.T) {
	withMeter(t, 600, func(t *testing.T, m *Meter, s *fakeStream) {
		fill(m, s, storage.AtShare)
		s.broken.Store(true)
		time.Sleep(lookLife)
		if _, ok := m.Admit("busy", 100, storage.AtShare); !ok {
			t.Error("the tenant was refused because of an old count")
		}
	})
}

func TestFinishedWritesAreNoLongerInFlight(t *testing.T) {
	withMeter(t, 0, func(t *testing.T, m *Meter, _ *fakeStream) {
		permit, _ := m.Admit("busy", 100, storage.AtShare)
		permit.Done()
		m.mu.Lock()
		defer m.mu.Unlock()
		if none := (api.Amount{}); m.inFlight != none || permit.tenant.inFlight != none {
			t.Errorf("the stream has %+v in flight, and the tenant %+v", m.inFlight, permit.tenant.inFlight)
		}
	})
}
