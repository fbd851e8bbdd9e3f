package streams

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// NATS tells no ordinary account whether it syncs each write, so this file measures that. In a stream with one replica,
// a server stamps a message, writes it, syncs it if it does so at all, and only then stamps the next. So one short gap
// between two timestamps proves that there was no sync. Load can only make a gap longer.
//
// Only overwrites count for that, because the patched server lets the first writes of several subjects share a sync.
//
// Long gaps alone prove nothing, because a file system in user space makes writes slow without any sync. Only fast first
// writes before slow overwrites show that the time goes into syncs. A stock server never writes in that way.

const (
	// syncKeys is the number of writes in one burst.
	syncKeys = 16
	// An overwrite below unsyncedGap is too short for a disk. Without a sync, one takes up to 15 µs on a slow processor.
	unsyncedGap = 20 * time.Microsecond
	// A first write is less work, and counts as fast below fastFirstWrite.
	fastFirstWrite = 10 * time.Microsecond
	// A burst whose gaps all reach syncedGap may have had syncs.
	syncedGap = 60 * time.Microsecond
	// With more consumers than maxWatchers, overwrites are slow even without a sync, because each consumer hears of the removal.
	maxWatchers = 50
	// maxBursts limits the bursts of a measurement whose gaps are neither short nor long, as they can on a busy machine.
	maxBursts = 8
	// firstUnreadServer is the oldest nats-server whose source has not been checked for the order of stamps and syncs.
	firstUnreadServer = "2.16.0"
	// serverVersionKey is the key in a stream's metadata under which the stream's server reports its version.
	serverVersionKey = "_nats.ver"
	// syncCheckTimeout limits a whole measurement, and syncRetryPause is the time between two of its tries.
	syncCheckTimeout = 6 * time.Second
	syncRetryPause   = 100 * time.Millisecond
)

// ErrUnsynced reports that an external server confirms writes before they are on disk. Its text gives the ways out.
var ErrUnsynced = errors.New(`the NATS server confirms writes before they are on disk, so a power cut would lose confirmed jobs. ` +
	`Put "sync_interval: always" into the jetstream block of each server, and restart it. A store on tmpfs looks the same, whatever the setting. ` +
	`To accept the risk, set "nats.allow_unsynced: true", or FAIRLEAD_ALLOW_UNSYNCED=1 in the environment`)

// Syncs says whether a server syncs each write before it confirms it.
type Syncs int

// The results of a measurement.
const (
	SyncsUnknown Syncs = iota
	SyncsAlways
	SyncsLater
)

// ErrMeasureLater marks the error of a measurement that may succeed later, because NATS has not answered or the bucket is
// not set up yet.
var ErrMeasureLater = errors.New("NATS is not ready for a measurement")

// MaxRemeasurements is how often a measurement that fails with [ErrMeasureLater] is repeated before a queue is created
// without a result. Once a cluster has its queues, a measurement only leads to a warning.
const MaxRemeasurements = 2

// ErrClustered means that a measurement needs a temporary stream, because the bucket belongs to a cluster.
var ErrClustered = errors.New("NATS runs as a cluster")

// MeasureSyncs finds out whether NATS syncs each write. On a single server it writes to the coordination bucket. If
// that is not possible, it uses a temporary stream, provided that mayCreate returns true. In a cluster, that stream
// shows only one server, so the result is never SyncsAlways there.
//
// It blocks for a few seconds at most. An error comes with SyncsUnknown, and says why nothing could be measured.
func (s *Streams) MeasureSyncs(ctx context.Context, mayCreate func() bool) (Syncs, error) {
	ctx, cancel := context.WithTimeout(ctx, syncCheckTimeout)
	defer cancel()
	syncs, err := s.measureInBucket(ctx)
	if clustered := errors.Is(err, ErrClustered); err != nil && ctx.Err() == nil && !s.Fixed && mayCreate() {
		if syncs, err = s.measureInTemporaryStream(ctx); clustered && syncs == SyncsAlways {
			syncs = SyncsUnknown
		}
	}
	if err != nil && isTransient(err) {
		err = fmt.Errorf("%w: %w", ErrMeasureLater, err)
	}
	return syncs, err
}

// syncProbe is a place in which syncs can be measured: a stream that keeps one message for each subject.
type syncProbe struct {
	prefix   string // of the subjects
	header   nats.Header
	watchers int                                                                // the stream's consumers
	write    func(context.Context, []string, nats.Header) ([]probeWrite, error) // see writeBurst
	// storedTimes returns the server's timestamps of the given writes, in the same order.
	storedTimes func(context.Context, []probeWrite) ([]time.Time, error)
}

// probeWrite is a confirmed write of a measurement.
type probeWrite struct {
	subject string
	seq     uint64
}

// checkMeasurable returns an error if the timestamps of a stream would not show whether its server syncs.
func (s *Streams) checkMeasurable(c jetstream.StreamConfig) error {
	version := c.Metadata[serverVersionKey] // behind a leaf node, this is not the connected server
	if version == "" {
		version = s.wire.NC.ConnectedServerVersion()
	}
	switch {
	case !wire.IsOlderVersion(version, firstUnreadServer):
		return fmt.Errorf("this release cannot measure the syncs of nats-server %s", version)
	case c.Storage != jetstream.FileStorage || c.PersistMode == jetstream.AsyncPersistMode || c.MaxMsgsPerSubject != 1:
		return fmt.Errorf("the settings of stream %s allow no measurement", c.Name)
	}
	return nil
}

// measure writes keys that nobody else uses, and judges the server by how fast it writes and overwrites them.
func (p syncProbe) measure(ctx context.Context) (Syncs, error) {
	keys := p.newKeys()
	first, firstTimes, err := p.burst(ctx, keys)
	if err != nil {
		return SyncsUnknown, err
	}
	// The oldest key is never overwritten.
	overwrites, err := p.judgeBursts(ctx, unsyncedGap, func() []string { return keys[1:] })
	switch {
	case err != nil || overwrites == SyncsUnknown:
		return SyncsUnknown, err
	case overwrites == SyncsLater:
		// If that key is gone, another process has created the stream again, and the overwrites were first writes.
		if _, err := p.storedTimes(ctx, first[:1]); err != nil {
			return SyncsUnknown, err
		}
		return SyncsLater, nil
	}
	if p.watchers > maxWatchers {
		return SyncsUnknown, nil
	}
	firstWrites, final := judgeTimes(firstTimes, fastFirstWrite)
	if !final {
		firstWrites, err = p.judgeBursts(ctx, fastFirstWrite, p.newKeys)
	}
	if firstWrites != SyncsLater {
		return SyncsUnknown, err
	}
	return SyncsAlways, nil
}

// newKeys returns the subjects of syncKeys keys, and of one more.
func (p syncProbe) newKeys() []string {
	subjects, id := make([]string, syncKeys+1), rand.Text()[:12]
	for i := range subjects {
		subjects[i] = p.prefix + id + "-" + strconv.Itoa(i)
	}
	return subjects
}

// burst writes to the subjects, and returns the writes with their timestamps.
func (p syncProbe) burst(ctx context.Context, subjects []string) ([]probeWrite, []time.Time, error) {
	writes, err := p.write(ctx, subjects, p.header)
	if err != nil {
		return nil, nil, err
	}
	times, err := p.storedTimes(ctx, writes)
	return writes, times, err
}

// judgeBursts repeats a burst until its timestamps allow a final result, at most maxBursts times.
func (p syncProbe) judgeBursts(ctx context.Context, short time.Duration, subjects func() []string) (Syncs, error) {
	for range maxBursts {
		_, times, err := p.burst(ctx, subjects())
		if err != nil {
			return SyncsUnknown, err
		}
		if syncs, final := judgeTimes(times, short); final {
			return syncs, nil
		}
	}
	return SyncsUnknown, nil
}

// judgeTimes returns what the timestamps of one burst show, and false if another burst may show more. A gap below short
// had no sync. A gap that is not positive proves nothing, because the server's clock may be coarse, or may have been set back.
func judgeTimes(times []time.Time, short time.Duration) (syncs Syncs, final bool) {
	var gaps []time.Duration
	for i := 1; i < len(times); i++ {
		if gap := times[i].Sub(times[i-1]); gap > 0 {
			gaps = append(gaps, gap)
		}
	}
	switch {
	case len(gaps) == 0:
		return SyncsUnknown, true
	case slices.Min(gaps) < short:
		return SyncsLater, true
	case slices.Min(gaps) >= syncedGap && len(gaps) == len(times)-1:
		return SyncsAlways, true
	}
	return SyncsUnknown, false
}

// writeBurst sends one message to each subject without a pause, and then waits for all answers.
func (s *Streams) writeBurst(ctx context.Context, subjects []string, header nats.Header) ([]probeWrite, error) {
	writes, answers := make([]probeWrite, len(subjects)), make(chan error, len(subjects))
	for i, subject := range subjects {
		s.wire.Write(&nats.Msg{Subject: subject, Header: header}, func(ack wire.PubAck, err error) {
			writes[i] = probeWrite{subject, ack.Sequence}
			answers <- err
		})
	}
	for range subjects {
		select {
		case err := <-answers:
			if err != nil {
				return nil, err
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return writes, nil
}
