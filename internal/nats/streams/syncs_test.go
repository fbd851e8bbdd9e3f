package streams

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func TestOnlyAShortGapProvesThatAServerDoesNotSync(t *testing.T) {
	for name, c := range map[string]struct {
		gaps  []time.Duration // in microseconds
		want  Syncs
		final bool
	}{
		"a disk":                    {[]time.Duration{60, 4000, 110}, SyncsAlways, true},
		"one short gap under load":  {[]time.Duration{900, 19, 4000}, SyncsLater, true},
		"too long for a proof":      {[]time.Duration{20, 200}, SyncsUnknown, false},
		"too short for a disk":      {[]time.Duration{59, 200}, SyncsUnknown, false},
		"a coarse clock":            {[]time.Duration{0, 1000, 0}, SyncsUnknown, false},
		"a clock that is set back":  {[]time.Duration{200, -5000, 200}, SyncsUnknown, false},
		"a clock that stands still": {[]time.Duration{0, 0}, SyncsUnknown, true},
	} {
		times := []time.Time{time.Unix(1, 0)}
		for i, gap := range c.gaps {
			times = append(times, times[i].Add(gap*time.Microsecond))
		}
		if got, final := judgeTimes(times, unsyncedGap); got != c.want || final != c.final {
			t.Errorf("%s: %v, %v; want %v, %v", name, got, final, c.want, c.final)
		}
	}
}

// modelServer stamps the writes of a probe. Its times are in microseconds.
type modelServer struct {
	firstWrites    []time.Duration // what a first write takes in each burst; the last value stays
	overwrite      time.Duration
	recreateBefore int // the number of the burst, from 1, before which another process creates the stream again

	bursts int
	now    time.Time
	stored map[string]time.Time
}

func (m *modelServer) write(_ context.Context, subjects []string, _ nats.Header) (writes []probeWrite, _ error) {
	if m.bursts++; m.bursts == 1 || m.bursts == m.recreateBefore {
		m.stored = map[string]time.Time{}
	}
	for _, subject := range subjects {
		took := m.firstWrites[min(m.bursts, len(m.firstWrites))-1]
		if _, exists := m.stored[subject]; exists {
			took = m.overwrite
		}
		m.stored[subject], m.now = m.now, m.now.Add(took*time.Microsecond)
		writes = append(writes, probeWrite{subject: subject})
	}
	return writes, nil
}

func (m *modelServer) storedTimes(_ context.Context, writes []probeWrite) (times []time.Time, _ error) {
	for _, w := range writes {
		at, exists := m.stored[w.subject]
		if !exists {
			return nil, errProbeChanged
		}
		times = append(times, at)
	}
	return times, nil
}

func TestOnlySlowOverwritesAfterFastFirstWritesProveSyncs(t *testing.T) {
	for name, c := range map[string]struct {
		server modelServer
		want   Syncs
		bursts int
		err    error
	}{
		"the patched server":         {modelServer{firstWrites: []time.Duration{3}, overwrite: 200}, SyncsAlways, 2, nil},
		"that server under load":     {modelServer{firstWrites: []time.Duration{20, 20, 20, 3}, overwrite: 200}, SyncsAlways, 4, nil},
		"a stock server that syncs":  {modelServer{firstWrites: []time.Duration{200}, overwrite: 200}, SyncsUnknown, 2, nil},
		"a slow file system":         {modelServer{firstWrites: []time.Duration{40}, overwrite: 70}, SyncsUnknown, 2 + maxBursts, nil},
		"a server without syncs":     {modelServer{firstWrites: []time.Duration{3}, overwrite: 5}, SyncsLater, 2, nil},
		"that server on a slow CPU":  {modelServer{firstWrites: []time.Duration{6}, overwrite: 14}, SyncsLater, 2, nil},
		"first writes not fast":      {modelServer{firstWrites: []time.Duration{14}, overwrite: 70}, SyncsUnknown, 2 + maxBursts, nil},
		"a disk with very fast ones": {modelServer{firstWrites: []time.Duration{3}, overwrite: 30}, SyncsUnknown, 1 + maxBursts, nil},
		"a stream that is recreated": {modelServer{firstWrites: []time.Duration{3}, overwrite: 200, recreateBefore: 2}, SyncsUnknown, 2, errProbeChanged},
	} {
		got, err := syncProbe{write: c.server.write, storedTimes: c.server.storedTimes}.measure(t.Context())
		if got != c.want || !errors.Is(err, c.err) || c.server.bursts != c.bursts {
			t.Errorf("%s: %v, %v after %d bursts; want %v, %v after %d", name, got, err, c.server.bursts, c.want, c.err, c.bursts)
		}
	}
}

func TestManyWatchersVoidTheProofButNotTheRefusal(t *testing.T) {
	for overwrite, want := range map[time.Duration]Syncs{200: SyncsUnknown, 5: SyncsLater} {
		server := modelServer{firstWrites: []time.Duration{3}, overwrite: overwrite}
		if got, err := (syncProbe{watchers: 200, write: server.write, storedTimes: server.storedTimes}).measure(t.Context()); got != want || err != nil {
			t.Errorf("overwrites of %d µs: %v, %v; want %v", overwrite, got, err, want)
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
