package wire

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// Concurrent updates of a stream's subjects can make NATS subscribe twice.
func TestOnlyOneOfManyAgentsOpensANewStream(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := bubble.StartNATS(t)
		observer := server.Connect()
		updates, _ := observer.SubscribeSync("$JS.EVENT.ADVISORY.STREAM.UPDATED.S")
		observer.Request("$JS.API.INFO", nil, time.Second) // a server can lose answers that race with its very first request
		var wires []*Wire
		for range 8 {
			wires = append(wires, newWire(t, server.Connect()))
		}
		var agents sync.WaitGroup
		for _, w := range wires {
			agents.Go(func() {
				stream, err := w.FindOrMake(t.Context(), jetstream.StreamConfig{Name: "S", Subjects: []string{"s"}})
				if err != nil || stream.CachedInfo().Config.Subjects[0] != "s" {
					t.Errorf("the stream is not open: %v", err)
				}
			})
		}
		agents.Wait()
		synctest.Wait()
		if n, _, _ := updates.Pending(); n != 1 {
			t.Errorf("the stream was updated %d times, want once", n)
		}
	})
}

func TestAnotherAgentOpensAStreamWhoseCreatorHasStopped(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w, cfg := newWire(t, bubble.StartNATS(t).Connect()), jetstream.StreamConfig{Name: "S", Subjects: []string{"s"}}
		if _, err := w.create(t.Context(), cfg); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		stream, err := w.FindOrMake(t.Context(), cfg)
		if took := time.Since(began); err != nil || stream.CachedInfo().Config.Subjects[0] != "s" || took < creatorWait || took > creatorWait+takeoverSpread {
			t.Errorf("got %v after %v", err, took)
		}
	})
}
