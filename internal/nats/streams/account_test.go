package streams

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// The account may reserve 1,000 bytes. It has a stream of 200 bytes with three replicas, and one of 50 bytes that stays.
func TestAReplacedStreamFreesWhatTheServerReportsForIt(t *testing.T) {
	old := Replaced{MaxBytes: 200, Replicas: 3}
	for version, reported := range map[string]uint64{"2.14.10": 250, "2.14.11": 650, "2.15.0": 250, "2.15.3": 250, "2.15.4": 650, "2.16.0": 650} {
		a := account{version: version}
		a.Limits.MaxStore, a.ReservedStore = 1000, reported
		tiered := account{version: version,
			Tiers: map[string]jetstream.Tier{"R3": {Limits: a.Limits, ReservedStore: 250}}}

		a.release(old)
		tiered.release(old)
		expect.Equal(t, version+": the unreserved bytes", a.allowanceFor(old.StreamConfig).unreserved, 950)
		expect.Equal(t, version+": the unreserved bytes of a tier", tiered.allowanceFor(old.StreamConfig).unreserved, 950)
	}
}
