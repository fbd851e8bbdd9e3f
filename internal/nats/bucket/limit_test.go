package bucket

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// A bucket has no limit of its own when NATS was upgraded under running agents.
func TestAnAuditAdmitsMoreThanAThousandWatches(t *testing.T) {
	longtest.Only(t)
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		stream, err := r.wire.Stream(testContext(t), "KV_fairlead")
		if err != nil {
			t.Fatal(err)
		}
		old := stream.CachedInfo().Config
		old.MaxConsumers = -1
		if _, err := r.wire.UpdateStream(testContext(t), old); err != nil {
			t.Fatal(err)
		}
		consumers := 1 // the rig's watch
		fill := func(when string, want int) {
			for ; consumers < 1100; consumers++ {
				if _, err = stream.CreateConsumer(testContext(t), jetstream.ConsumerConfig{MemoryStorage: true, InactiveThreshold: 10 * testTimeout}); err != nil {
					break
				}
			}
			if consumers != want {
				t.Fatalf("%s: %d consumers, want %d: %v", when, consumers, want, err)
			}
		}
		fill("by default", 1000)
		s := streams.New(r.wire, names.New("fl", r.name), r.log)
		s.Fixed = true
		s.AuditBucket(testContext(t), config.Coordination{})
		fill("after an audit that may change nothing", 1000)
		s.Fixed = false
		s.AuditBucket(testContext(t), config.Coordination{})
		fill("after an audit", 1100)
	})
}
