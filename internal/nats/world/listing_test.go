package world

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/natstest"
)

func TestASlowListingSucceedsOnARetry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		nc := natstest.StartCoreServer(t, 0)
		_, err := nc.Subscribe("$JS.API.STREAM.INFO.FL_Q_q", func(m *nats.Msg) {
			time.AfterFunc(readTimeout+time.Second, func() { _ = m.Respond([]byte(`{"state":{"subjects":{"fl.q.q.p0.a":7}}}`)) })
		})
		check(err)
		line, err := wire.New(nc, "", func(rights.Direction, string) rights.Permission { return rights.Permission{} })
		check(err)
		defer line.Close()
		l := loop.New()
		w, err := New(Parts{Wire: line, Names: names.New("fl", "b")}, "q", func() config.Queue { return config.Queue{} }, l)
		check(err)
		defer w.Close()
		defer l.Close()
		got := make(chan *leader.Listing, 1)
		for range 3 {
			l.Post(func() { w.List(func(list *leader.Listing, _ error) { got <- list }) })
			if list := <-got; list != nil && list.Lines["p0.a"] == 7 {
				return
			}
		}
		t.Error("no listing has succeeded")
	})
}
