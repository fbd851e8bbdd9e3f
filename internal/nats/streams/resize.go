package streams

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// shrinkRule says what happens when a stream's new size is too small for its contents.
type shrinkRule int

const (
	// shrinkLater keeps the old size until the contents take at most half of the new one. A smaller size would drop
	// delayed jobs, or refuse the writes that jobs need in order to end. Half is also the share of a single tenant.
	shrinkLater shrinkRule = iota
	// shrinkByRefusing applies the size at once. It is for the stream of jobs, whose limit pushes back on publishers.
	shrinkByRefusing
	// shrinkByDropping applies a lowered size at once, and JetStream drops the oldest messages. It is for streams that
	// are normally full, and would never shrink otherwise. A stream's first configured size waits like shrinkLater.
	shrinkByDropping
)

// mustPostpone reports whether the stream must keep its old size for now, because it is too full for the wanted one.
// If a replica has supplied the info, the stream may be too full whatever the info says.
func (p plan) mustPostpone(have *jetstream.StreamInfo, wanted int64) bool {
	old := have.Config.MaxBytes
	lowered := wanted > 0 && (old <= 0 || wanted < old)
	appliesAtOnce := p.shrink == shrinkByRefusing || p.shrink == shrinkByDropping && hasChosenSize(have.Config)
	return lowered && !appliesAtOnce && (wire.FromReplica(have.Cluster) || wanted < 2*int64(have.State.Bytes))
}

// hasChosenSize reports whether the stream has a size other than the default that its account requires.
func hasChosenSize(c jetstream.StreamConfig) bool {
	return c.MaxBytes > 0 && c.Metadata[defaultSizeKey] == ""
}

// withSizeOf returns c with the size of another configuration, and with the metadata that describes that size.
func withSizeOf(c, other jetstream.StreamConfig) jetstream.StreamConfig {
	c.MaxBytes = other.MaxBytes
	for _, key := range []string{defaultSizeKey, configuredSizeKey, refusedSizeKey} {
		setMetadata(&c, key, other.Metadata[key])
	}
	return c
}

// setMetadata sets an entry in a copy of the metadata of c. An empty value removes the entry.
func setMetadata(c *jetstream.StreamConfig, key, value string) {
	if c.Metadata[key] == value {
		return
	}
	metadata := map[string]string{}
	maps.Copy(metadata, c.Metadata)
	metadata[key] = value
	if value == "" {
		delete(metadata, key)
	}
	c.Metadata = metadata
}

// update gives an existing stream the wanted configuration. If the stream is too full for the wanted size, or NATS
// cannot reserve it, the stream keeps its old size and gets the other settings. If NATS refuses those too, or if the
// stream has no leader, it stays as it is. All these are warnings, and not errors.
//
// The exception is a refused subscription. Agents would take it for set up, and accept events that the queue never gets.
func (s *Streams) update(ctx context.Context, p plan, have *jetstream.StreamInfo, want jetstream.StreamConfig) error {
	var refusal error
	switch {
	case p.mustPostpone(have, want.MaxBytes):
		want = withSizeOf(want, have.Config)
	case hasRefused(have.Config, want.MaxBytes) && want.MaxBytes != have.Config.MaxBytes && !s.OfferRefusedSizes:
		want, refusal = withSizeOf(want, have.Config), errRefusedBefore
	case want.MaxBytes != have.Config.MaxBytes:
		setMetadata(&want, refusedSizeKey, "")
	}
	now, err := s.offer(ctx, p, have, want)
	if lacksRoom(err) && want.MaxBytes != have.Config.MaxBytes {
		refusal = err
		now, err = s.keepOldSize(ctx, p, have, want)
	}
	if (isLastingRefusal(err) || errors.Is(err, wire.ErrLeaderless)) && !addsSubscription(&have.Config, &want) {
		s.noteRefusedUpdate(ctx, p, err)
		return nil
	}
	if err != nil {
		return p.size.explain(wire.Making(err), want.MaxBytes)
	}
	s.noteSize(ctx, p, now, refusal)
	s.noteDropped(p, have, now)
	return nil
}

// addsSubscription reports whether the wanted configuration subscribes a stream to other events than it has.
func addsSubscription(have, want *jetstream.StreamConfig) bool {
	old, wanted := subscriptionOf(have), subscriptionOf(want)
	return wanted != nil && (old == nil || !slices.Equal(old.SubjectTransforms, wanted.SubjectTransforms))
}

// writeIfChanged updates a stream unless it has the wanted configuration, and returns its resulting info.
func (s *Streams) writeIfChanged(ctx context.Context, p plan, have *jetstream.StreamInfo, want jetstream.StreamConfig) (*jetstream.StreamInfo, error) {
	if reflect.DeepEqual(have.Config, want) {
		return have, nil
	}
	return s.write(ctx, p, have, want)
}

// write updates a stream, and returns its resulting info.
func (s *Streams) write(ctx context.Context, p plan, have *jetstream.StreamInfo, want jetstream.StreamConfig) (*jetstream.StreamInfo, error) {
	stream, err := s.writeWithSize(ctx, p, want, have, s.updaterOf(have))
	if err != nil {
		return nil, err
	}
	s.log.Info("updated a stream to match its definition", "stream", p.name)
	return stream.CachedInfo(), nil
}

// updaterOf returns the function that updates the stream that have describes. An update replaces the whole
// configuration, and a replica's copy of it can have an old size. So if a replica has supplied the info, the function
// changes nothing and returns [wire.ErrLeaderless].
func (s *Streams) updaterOf(have *jetstream.StreamInfo) writeStream {
	if wire.FromReplica(have.Cluster) {
		return func(context.Context, jetstream.StreamConfig) (jetstream.Stream, error) {
			return nil, wire.ErrLeaderless
		}
	}
	return withConsumerLimitFallback(s.wire.UpdateStream)
}

// awaitLeader returns the info on which to base an update of a stream. If a replica has supplied have, and the stream
// needs a change, it gives the stream's servers a short time to elect a leader. It returns have if they elect none.
func (s *Streams) awaitLeader(ctx context.Context, p plan, have *jetstream.StreamInfo) *jetstream.StreamInfo {
	const pause = 100 * time.Millisecond
	if _, differs := p.desiredConfig(have.Config); !differs || !wire.FromReplica(have.Cluster) {
		return have
	}
	ctx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	for {
		select {
		case <-ctx.Done():
			return have
		case <-time.After(pause):
		}
		if stream, err := s.wire.Stream(ctx, p.name); err == nil {
			return stream.CachedInfo()
		}
	}
}

// RetrySizes tries again to give streams their configured sizes, and any other settings that NATS has refused. It
// refreshes their warnings. It looks only at streams that have a warning, and at no more than limit of them, starting
// with those that it has not seen for longest. If s.Fixed is set, it changes no stream.
//
// It returns an error for each size or update that NATS still refuses.
func (s *Streams) RetrySizes(ctx context.Context, queues []config.Queue, bucket config.Coordination, limit int) error {
	due := s.sizeNotes.oldest(limit)
	if len(due) == 0 {
		return nil
	}
	retry := func(p plan, ensure func(context.Context, plan) error) {
		if due[p.name] {
			delete(due, p.name)
			s.retryUpdate(ctx, p, ensure)
		}
	}
	retry(s.bucketPlan(bucket), s.ensure)
	retry(s.eventPlan(), s.ensure)
	for _, q := range queues {
		for _, p := range append(s.requiredPlans(q), s.schedulePlan(q)) {
			retry(p, func(ctx context.Context, p plan) error { return s.ensureOf(ctx, q, p) })
		}
	}
	for unused := range due {
		s.sizeNotes.set(unused, sizeNote{})
	}
	return s.sizeNotes.refusals()
}

// retryUpdate updates only the size of a stream, unless NATS has refused a whole update, which ensure then repeats. It
// creates no stream. After an error, the existing warning remains.
func (s *Streams) retryUpdate(ctx context.Context, p plan, ensure func(context.Context, plan) error) {
	stream, err := s.wire.Stream(ctx, p.name)
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		s.sizeNotes.set(p.name, sizeNote{})
	case err != nil:
	case s.Fixed:
		s.noteSize(ctx, p, stream.CachedInfo(), nil)
	case s.sizeNotes.of(p.name).problem == updateRefused:
		_ = ensure(ctx, p)
	case stream.CachedInfo().Config.MaxBytes != s.sizeNotes.of(p.name).limit:
		s.sizeNotes.set(p.name, sizeNote{}) // somebody has set a size since, perhaps from a newer file
	default:
		have := stream.CachedInfo()
		want, _ := p.desiredConfig(have.Config)
		_ = s.update(ctx, p, have, withSizeOf(have.Config, want))
	}
}

// extendLiveQueue creates the streams that a queue in use has gained, for example by turning on steps. A stream whose
// size does not fit is created without one, so that the queue keeps serving. [Streams.Ensure] then warns of that size,
// and reports any other error.
func (v *Survey) extendLiveQueue(ctx context.Context, q config.Queue) {
	const initialRecords = 2 // see initJournal
	journal := v.awaitResult(v.s.names.Journal(q.Name)).info
	wasLed := journal != nil && journal.State.LastSeq >= max(journal.Config.FirstSeq, 1)+initialRecords
	if v.s.Fixed || !wasLed || v.awaitResult(v.s.names.Stream(q.Name)).info == nil {
		return
	}
	for _, p := range v.s.requiredPlans(q) {
		if !v.awaitResult(p.name).missing {
			continue
		}
		if _, err := v.s.findOrCreate(ctx, p); lacksRoom(err) {
			p.size.configured = 0
			_, _ = v.s.findOrCreate(ctx, p)
		}
	}
}
