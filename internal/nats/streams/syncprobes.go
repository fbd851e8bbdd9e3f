package streams

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// syncRecordTTL is how long the records of a measurement stay. It must exceed syncCheckTimeout.
	syncRecordTTL = 10 * time.Second
	// syncStreamBytes is the size of the temporary stream, because an account may require one.
	syncStreamBytes = 256 << 10
)

// errProbeChanged means that a write of a measurement is gone, because another process has deleted the stream.
var errProbeChanged = errors.New("the writes of the measurement cannot be read back")

// MissingRightsError reports that the NATS user lacks permissions for a measurement of the server's syncs.
type MissingRightsError struct{ Subjects []string }

// Error names the subjects that the user must be allowed to publish to.
func (e *MissingRightsError) Error() string {
	return "this NATS user may not publish to " + strings.Join(e.Subjects, ", ")
}

// requireRights returns a [*MissingRightsError] if the NATS user lacks some of the rights. They do not count as missing
// for the agent's status, because the agent works without them.
func (s *Streams) requireRights(ctx context.Context, list ...rights.Right) error {
	ctx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	missing := make([]string, len(list))
	var probes errgroup.Group
	for i, r := range list {
		probes.Go(func() error {
			defer s.wire.Optional(rights.Publish, r.Tried())()
			err := s.probeRight(ctx, r)
			if errors.Is(err, nats.ErrPermissionViolation) {
				missing[i], err = r.Subject, nil
			}
			return err
		})
	}
	err := probes.Wait()
	if missing = slices.DeleteFunc(missing, func(subject string) bool { return subject == "" }); len(missing) > 0 {
		return &MissingRightsError{missing}
	}
	return err
}

// measureInBucket measures a single server with the permissions that every agent has.
func (s *Streams) measureInBucket(ctx context.Context) (Syncs, error) {
	stream, err := wire.Roughly(s.wire.Stream(ctx, "KV_"+s.names.Bucket()))
	if err != nil {
		return SyncsUnknown, err
	}
	info := stream.CachedInfo()
	if info.Config.Replicas > 1 || isUnreplicatedInCluster(info) {
		return SyncsUnknown, ErrClustered
	}
	if err := s.checkMeasurable(info.Config); err != nil {
		return SyncsUnknown, err
	}
	if err := s.requireRights(ctx, rights.WriteBucket(s.names)); err != nil {
		return SyncsUnknown, err
	}
	// Each write is a delete marker. So no reader sees a record, and NATS adds no marker of its own when the write expires.
	marker := nats.Header{"KV-Operation": {"PURGE"}, headers.TTL: {syncRecordTTL.String()}}
	prefix := "$KV." + s.names.Bucket() + ".sync."
	return syncProbe{prefix: prefix, header: marker, watchers: info.State.Consumers, write: s.writeBurst, storedTimes: s.timesInBucket}.measure(ctx)
}

// timesInBucket reads timestamps through a watch, because most agents may not read the bucket's messages directly.
func (s *Streams) timesInBucket(ctx context.Context, writes []probeWrite) ([]time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	kv, err := s.wire.JS.KeyValue(ctx, s.names.Bucket())
	if err != nil {
		return nil, err
	}
	var keys []string
	for _, w := range writes {
		keys = append(keys, strings.TrimPrefix(w.subject, "$KV."+s.names.Bucket()+"."))
	}
	watch, err := kv.WatchFiltered(ctx, keys)
	if err != nil {
		return nil, err
	}
	defer func() { _ = watch.Stop() }()
	var times []time.Time
	for _, w := range writes {
		select {
		case entry := <-watch.Updates():
			if entry == nil || entry.Revision() != w.seq {
				return nil, errProbeChanged
			}
			times = append(times, entry.Created())
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return times, nil
}

// measureInTemporaryStream creates a stream with one replica, measures its server, and deletes the stream.
//
// It tries until ctx ends. The first writes to a new stream in a cluster can get no answer, and another process that
// measures at the same time deletes the stream when it is done. So the test of the rights is repeated too.
func (s *Streams) measureInTemporaryStream(ctx context.Context) (syncs Syncs, err error) {
	if err := retryTransient(ctx, func() error { return s.requireRights(ctx, rights.OfSyncCheck(s.names).List...) }); err != nil {
		return SyncsUnknown, err
	}
	defer s.deleteTemporaryStream(ctx) // even after an error, because a request without an answer may have created it
	err = retryTransient(ctx, func() (err error) {
		syncs, err = s.tryTemporaryStream(ctx)
		return err
	})
	return syncs, err
}

// retryTransient calls try until it succeeds, its error is not transient, or ctx ends. It returns the last error.
func retryTransient(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil || !isTransient(err) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(rand.N(syncRetryPause)):
		}
	}
}

// isTransient reports whether a failed request may succeed if it is repeated. That includes a missing stream, because
// another process may have deleted the temporary one.
func isTransient(err error) bool {
	err = wire.Translate(err)
	return wire.Unanswered(err) || refusedWith(err, codeNotAvailable, codeStreamOffline) ||
		slices.ContainsFunc([]error{errProbeChanged, wire.ErrNobody, wire.ErrStreamMissing, jetstream.ErrStreamNotFound}, func(e error) bool { return errors.Is(err, e) })
}

func (s *Streams) tryTemporaryStream(ctx context.Context) (Syncs, error) {
	c := jetstream.StreamConfig{
		Name: s.names.SyncCheckStream(), Description: "Fairlead measures the server's syncs here, and then deletes this stream",
		Subjects: []string{s.names.SyncCheckPrefix() + ">"}, Storage: jetstream.FileStorage, Replicas: 1,
		MaxMsgsPerSubject: 1, MaxBytes: syncStreamBytes, MaxAge: syncRecordTTL, Duplicates: time.Second,
	}
	creation, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	stream, err := s.wire.JS.CreateStream(creation, c)
	if err != nil {
		return SyncsUnknown, fmt.Errorf("stream %s cannot be created: %w", c.Name, err)
	}
	if err := s.checkMeasurable(stream.CachedInfo().Config); err != nil {
		return SyncsUnknown, err
	}
	return syncProbe{prefix: s.names.SyncCheckPrefix(), write: s.writeBurst, storedTimes: s.timesInTemporaryStream}.measure(ctx)
}

func (s *Streams) timesInTemporaryStream(ctx context.Context, writes []probeWrite) ([]time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	times := make([]time.Time, len(writes))
	var reads errgroup.Group
	for i, w := range writes {
		reads.Go(func() error {
			m, err := s.wire.ReadAtLeader(ctx, s.names.SyncCheckStream(), wire.Look{Seq: w.seq})
			if err != nil {
				return err
			}
			if m == nil || m.Subject != w.subject {
				return errProbeChanged
			}
			times[i] = m.Time
			return nil
		})
	}
	err := reads.Wait()
	return times, err
}

// deleteTemporaryStream deletes the stream of a measurement, even if ctx has ended. If that fails, the next measurement
// deletes it.
func (s *Streams) deleteTemporaryStream(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), wire.AnswerWait)
	defer cancel()
	if err := s.wire.JS.DeleteStream(ctx, s.names.SyncCheckStream()); err != nil && !errors.Is(err, jetstream.ErrStreamNotFound) {
		s.log.Debug("the temporary stream was not deleted", "stream", s.names.SyncCheckStream(), "error", err)
	}
}
