package wire

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/rights"
)

// A server answers "not found" for a stream that it has failed to load, and leaves the stream's files on its disk.
// Creating the stream loads those files, and then purges all messages if the oldest lies before first_seq. To avoid
// that loss, a file-backed stream with one replica is created in three steps:
//
//	1. Create it closed, that is, without first_seq and without the subjects and sources that bring new messages.
//	2. If it is empty, advance its sequence to the current time with a purge.
//	3. Open it with an update. This also rewrites the metadata files that the server may have failed to read.
//
// Any agent can repeat or finish these steps, because the closed stream's metadata holds the sequence to purge to, and
// no new message gets a lower one. Until the last step, the Wire reports that the stream does not exist.
//
// Two concurrent updates in step 3 can make the server subscribe to the stream's subjects twice, and store each message
// twice. So the other agents leave the steps to the stream's creator, and take over only if it does not finish in time.
//
// A replicated stream is created in one step. Its cluster knows the stream from the meta log, even if one server cannot
// load it.

// closedKey is the metadata key that marks a stream as closed, which means that its creation is unfinished. The value
// is the first sequence that the stream gets if it is empty.
const closedKey = "fairlead.creating"

// creatorKey is the metadata key under which a closed stream has the random id of the call that created it.
const creatorKey = "fairlead.creator"

// creatorWait is how long a stream's creator has to open the stream. Other agents wait up to takeoverSpread longer, each
// for a random time, so that they rarely take over together.
const (
	creatorWait    = 4 * time.Second
	takeoverSpread = time.Second
)

// permissionProbeTries is how many times a probe must time out before the permission counts as missing. The hub of a
// leaf node denies a request by not replying.
const permissionProbeTries = 2

// openRetryPause is the time between two tries to open a new stream.
const openRetryPause = 50 * time.Millisecond

// Stream returns a handle for the named stream. It returns [jetstream.ErrStreamNotFound] if the stream does not exist,
// or if its creation is unfinished. If a replica has supplied the handle's info, it returns the handle together with
// [ErrLeaderless].
func (w *Wire) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	stream, err := w.lookUpStream(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case stream.CachedInfo().Config.Metadata[closedKey] != "":
		return nil, jetstream.ErrStreamNotFound
	case FromReplica(stream.CachedInfo().Cluster):
		return stream, ErrLeaderless
	}
	return stream, nil
}

// lookUpStream returns a handle for the named stream, even if the stream's creation is unfinished.
func (w *Wire) lookUpStream(ctx context.Context, name string) (jetstream.Stream, error) {
	stream, err := w.streamCall(ctx, "$JS.API.STREAM.INFO."+name, func(ctx context.Context) (jetstream.Stream, error) {
		return w.JS.Stream(ctx, name)
	})
	if err != nil {
		return nil, err
	}
	return w.withInfoOfLeader(ctx, stream), nil
}

// FindOrMake returns the stream that cfg names, and creates it if it does not exist. Many agents can call it at once.
//
// A new stream's sequences start at the current time in microseconds, so that a stream that is deleted and recreated
// never reuses a sequence. That matters because journals and deliveries identify jobs by sequence.
//
// The server might still have the files of an earlier stream with the same name. The new stream then keeps their
// messages, provided that the agent has the permissions to purge and update the stream. In that case:
//
//   - The stream gets cfg.FirstSeq, which must be 0 or the earlier stream's setting.
//   - The stream gets no sources, and no per-subject limit that refuses messages, because the right values for those
//     settings depend on its contents.
func (w *Wire) FindOrMake(ctx context.Context, cfg jetstream.StreamConfig) (jetstream.Stream, error) {
	stream, err := w.lookUpStream(ctx, cfg.Name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		stream, err = w.create(ctx, cfg)
	} else if err == nil {
		stream, err = w.awaitCreator(ctx, stream)
	}
	if err != nil {
		return nil, err
	}
	return w.openWithRetries(ctx, stream, cfg)
}

// awaitCreator gives another agent time to open the stream that it has created. It returns the stream's latest state,
// which is still closed if that agent has not finished in time.
func (w *Wire) awaitCreator(ctx context.Context, stream jetstream.Stream) (jetstream.Stream, error) {
	info := stream.CachedInfo()
	age := min(max(info.TimeStamp.Sub(info.Created), 0), creatorWait) // by the server's clock
	deadline := time.Now().Add(creatorWait - age + rand.N(takeoverSpread))
	for pause := time.Millisecond; time.Now().Before(deadline); pause = min(2*pause, 4*openRetryPause) {
		if metadata := stream.CachedInfo().Config.Metadata; metadata[closedKey] == "" || metadata[creatorKey] == "" {
			break
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(min(pause, time.Until(deadline))):
		}
		var err error
		if stream, err = w.lookUpStream(ctx, info.Config.Name); err != nil {
			return nil, err
		}
	}
	return stream, nil
}

// openWithRetries finishes the creation of a stream, and retries for up to AnswerWait while NATS reports that the
// stream does not exist.
//
// In a cluster, the stream's server can confirm the creation before the cluster's meta leader has applied it. Until
// then, the meta leader answers "not found". Retrying is safe because each try starts from the stream's current state,
// so it never purges more than a first try would.
func (w *Wire) openWithRetries(ctx context.Context, stream jetstream.Stream, cfg jetstream.StreamConfig) (jetstream.Stream, error) {
	deadline := time.Now().Add(AnswerWait)
	stream, err := w.open(ctx, stream, cfg)
	for (errors.Is(err, ErrStreamMissing) || errors.Is(err, jetstream.ErrStreamNotFound)) && time.Now().Before(deadline) {
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(openRetryPause):
		}
		if stream, err = w.lookUpStream(ctx, cfg.Name); err == nil {
			stream, err = w.open(ctx, stream, cfg)
		}
	}
	return stream, err
}

// create creates a stream, or returns the existing one if another agent created it first. A file-backed stream with one
// replica is created in a state that accepts no messages, and [Wire.open] must finish it. That state is skipped if the
// agent lacks the permissions that open needs.
func (w *Wire) create(ctx context.Context, cfg jetstream.StreamConfig) (jetstream.Stream, error) {
	cfg.FirstSeq = uint64(time.Now().UnixMicro())
	if cfg.Storage == jetstream.FileStorage && cfg.Replicas <= 1 {
		if may, err := w.mayOpen(ctx, cfg.Name); err != nil {
			return nil, err
		} else if may {
			cfg = closedConfig(cfg)
		}
	}
	stream, err := w.CreateAsIs(ctx, cfg)
	if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) { // another agent was faster
		if stream, err = w.lookUpStream(ctx, cfg.Name); err == nil {
			return w.awaitCreator(ctx, stream)
		}
	}
	return stream, err
}

// CreateAsIs asks JetStream to create a stream with exactly this configuration, without the precautions of
// [Wire.FindOrMake]. If ctx has a deadline, it retries unanswered requests until then.
func (w *Wire) CreateAsIs(ctx context.Context, cfg jetstream.StreamConfig) (jetstream.Stream, error) {
	return w.streamCall(ctx, "$JS.API.STREAM.CREATE."+cfg.Name, func(ctx context.Context) (jetstream.Stream, error) {
		return w.JS.CreateStream(ctx, cfg)
	})
}

// closedConfig returns the temporary configuration with which a stream is first created, before [Wire.open] applies the
// real one. The temporary configuration accepts no real messages. It saves c.FirstSeq in the stream's metadata instead
// of applying it.
func closedConfig(c jetstream.StreamConfig) jetstream.StreamConfig {
	metadata := map[string]string{closedKey: strconv.FormatUint(c.FirstSeq, 10), creatorKey: strconv.FormatUint(rand.Uint64(), 36)}
	maps.Copy(metadata, c.Metadata)
	c.Metadata, c.FirstSeq = metadata, 0
	c.Subjects, c.Sources, c.RePublish = []string{closedKey + "." + c.Name}, nil, nil
	if c.DiscardNewPerSubject { // loading would drop the messages beyond the limit
		c.MaxMsgsPerSubject, c.DiscardNewPerSubject = -1, false
	}
	return c
}

// open finishes the creation of a stream that still has the temporary configuration from closedConfig. It advances the
// stream's sequence, unless the server has recovered old messages from its disk. It then applies the subjects of cfg,
// so that the stream accepts messages. If the creation is already finished, open returns the stream unchanged.
func (w *Wire) open(ctx context.Context, stream jetstream.Stream, cfg jetstream.StreamConfig) (jetstream.Stream, error) {
	c, state := stream.CachedInfo().Config, stream.CachedInfo().State
	if c.Metadata[closedKey] == "" {
		return stream, nil
	}
	first, err := strconv.ParseUint(c.Metadata[closedKey], 10, 64)
	if err != nil || first == 0 {
		return nil, fmt.Errorf("the stream's metadata entry %s is %q, which is not a sequence number", closedKey, c.Metadata[closedKey])
	}
	c.Metadata = maps.Clone(c.Metadata)
	delete(c.Metadata, closedKey)
	delete(c.Metadata, creatorKey)
	c.Subjects, c.RePublish = cfg.Subjects, cfg.RePublish
	if state.Msgs > 0 && state.FirstSeq < first { // the server has loaded old messages from its disk
		if cfg.FirstSeq <= state.FirstSeq { // a higher FirstSeq would purge them at the next restart
			c.FirstSeq = cfg.FirstSeq
		}
		return w.UpdateStream(ctx, c)
	}
	if err := w.advanceSequence(ctx, cfg.Name, first); err != nil {
		return nil, err
	}
	c.FirstSeq, c.Sources = first, cfg.Sources
	c.MaxMsgsPerSubject, c.DiscardNewPerSubject = cfg.MaxMsgsPerSubject, cfg.DiscardNewPerSubject
	return w.UpdateStream(ctx, c)
}

// advanceSequence purges an empty stream so that its next message gets the given sequence. It then verifies that the
// sequence has advanced. The caller is about to set first_seq to that sequence, and a restarting server purges all
// messages below first_seq.
func (w *Wire) advanceSequence(ctx context.Context, name string, first uint64) error {
	if err := w.API(ctx, listTimeout, "STREAM.PURGE."+name, map[string]uint64{"seq": first}, &struct{}{}); err != nil {
		return err
	}
	stream, err := w.lookUpStream(ctx, name)
	if err == nil && stream.CachedInfo().State.LastSeq+1 < first {
		return Explain(ErrUnavailable, "the new stream does not begin at sequence number %d yet", first)
	}
	return err
}

// mayOpen reports whether the agent has the permissions to purge and update a stream, which it needs to create a stream
// in several steps.
//
// It sends two requests that JetStream always rejects, whether or not the stream exists. One is a purge with two
// conflicting bounds, and the other is an update that names another stream. Both are valid JSON, so the server logs no
// warning.
func (w *Wire) mayOpen(ctx context.Context, name string) (bool, error) {
	if may, err := w.probePermission(ctx, "STREAM.PURGE."+name, map[string]int{"seq": 2, "keep": 1}); !may {
		return false, err
	}
	return w.probePermission(ctx, "STREAM.UPDATE."+name, map[string]string{"name": "fairlead-checks-access", "storage": "file"})
}

// probePermission reports whether the agent is allowed to use a JetStream API endpoint. It sends the given request,
// which must be invalid, to that endpoint. An error reply from JetStream proves that the request was permitted.
func (w *Wire) probePermission(ctx context.Context, call string, request any) (bool, error) {
	defer w.Optional(rights.Publish, "$JS.API."+call)()
	for range permissionProbeTries {
		err := w.API(ctx, AnswerWait, call, request, &struct{}{})
		switch {
		case errors.As(err, new(*APIError)):
			return true, nil
		case errors.Is(err, nats.ErrPermissionViolation), errors.Is(err, nats.ErrNoResponders):
			return false, nil
		case !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil:
			return false, err
		}
	}
	return false, nil
}
