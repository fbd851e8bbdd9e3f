package streams

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func TestOnlyAShortGapProvesThatAServerDoesNotSync(t *testing.T) {
	for name, c := range map[string]struct {
		gaps  []time.Duration // in microseconds
		want  Syncs
		final bool
	}{
		"a disk":                    {[]time.Duration{60, 4000, 110}, SyncsAlways, true},
		"one short gap under load":  {[]time.Duration{900, 9, 4000}, SyncsLater, true},
		"too long for a proof":      {[]time.Duration{10, 200}, SyncsUnknown, false},
		"too short for a disk":      {[]time.Duration{59, 200}, SyncsUnknown, false},
		"a coarse clock":            {[]time.Duration{0, 1000, 0}, SyncsUnknown, false},
		"a clock that is set back":  {[]time.Duration{200, -5000, 200}, SyncsUnknown, false},
		"a clock that stands still": {[]time.Duration{0, 0}, SyncsUnknown, true},
	} {
		times := []time.Time{time.Unix(1, 0)}
		for i, gap := range c.gaps {
			times = append(times, times[i].Add(gap*time.Microsecond))
		}
		if got, final := judgeTimes(times); got != c.want || final != c.final {
			t.Errorf("%s: %v, %v; want %v, %v", name, got, final, c.want, c.final)
		}
	}
}

func TestANewerMinorVersionIsNotMeasured(t *testing.T) {
	for version, want := range map[string]bool{"2.14.10": true, "2.15.99": true, "2.16.0-RC.1": false, "3.0.0": false, "unknown": false} {
		c := jetstream.StreamConfig{MaxMsgsPerSubject: 1, Metadata: map[string]string{serverVersionKey: version}}
		if err := new(Streams).checkMeasurable(c); (err == nil) != want {
			t.Errorf("%s: %v", version, err)
		}
	}
}
