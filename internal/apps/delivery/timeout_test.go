package delivery

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/queue"
)

func TestATimedOutJobKeepsItsSlotUntilItsHandlerStops(t *testing.T) {
	const limit, lease = 25 * time.Second, 20 * time.Second
	for _, end := range []string{"ack", "nack", "reject", "session", "lease"} {
		synctest.Test(t, func(t *testing.T) {
			f, o := &fakeBroker{}, &fakeOwner{}
			b := New(f)
			defer b.Close()
			s, msgs := b.OpenSession(""), messages("q", 1, 1)
			msgs[0].TimeLimit = limit
			ds := deliver(t, b, o, msgs, lease, s)
			b.Written(ds)
			token := ds[0].Token
			for range 2 {
				time.Sleep(limit/2 - time.Millisecond)
				wantStatus(t, "an extension in time", settle(b, token, "extend"), api.StatusOK)
			}
			time.Sleep(2 * time.Millisecond)
			synctest.Wait()
			if got := b.Events(s); !slices.Equal(got, []api.Event{{Event: "revoked", Token: token, Reason: "timeout"}}) {
				t.Errorf("events at the limit: %v", got)
			}
			time.Sleep(lease - time.Second)
			wantStatus(t, "a late extension", settle(b, token, "extend"), api.StatusExpired)
			if len(f.gaveBack()) > 0 || b.Health()["q"].Overdue != 1 {
				t.Errorf("while the handler runs: gave back %s, health %v", describe(f.gaveBack()), b.Health())
			}
			switch end {
			case "session":
				b.End(s)
			case "lease":
				time.Sleep(time.Second)
			default:
				wantStatus(t, end, settle(b, token, end), api.StatusExpired)
			}
			synctest.Wait()
			ret := f.gaveBack()
			if len(ret) != 1 || ret[0].how.Result != queue.TimedOut || ret[0].how.Delay != queue.Backoff || !strings.Contains(ret[0].how.Reason, "timeout") {
				t.Errorf("%s: gave back %+v", end, ret)
			}
			if events := b.Events(s); o.slots() != 1 || len(events) > 0 {
				t.Errorf("%s: %d slots released, further events %v", end, o.slots(), events)
			}
			wantStatus(t, "a repeated ack", settle(b, token, "ack"), api.StatusExpired)
		})
	}
}
