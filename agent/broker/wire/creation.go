package wire

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/rights"
)

// A server answers "not found" for a stream that it has failed to load, and leaves the files on its disk. Creating the stream loads
// them, and then purges all messages if the oldest lies before first_seq. So a stream with one replica on disk is created in steps:
//
//  1. Create it closed: without first_seq, and without the subjects and sources that bring new messages.
//  2. If it is empty, move its sequences to the present time with a purge.
//  3. Open it with an update, which also rewrites the metadata files that the server may have failed to read.
//
// Any agent can repeat or finish these steps, because the closed stream names the sequence to purge to, and no new message lies below
// that. Until the last step, the wire reports that the stream does not exist.
//
// A stream with replicas is created in one step. Its cluster knows it from the meta log, whatever one server can load.

// closedKey marks a closed stream in its metadata. The value is the first sequence that it gets if it is empty.
const closedKey = "fairlead.creating"

// permissionProbeTries is how often silence must answer a request before the right to send it counts as missing. The hub of a leaf node refuses
// in that way.
const permissionProbeTries = 2

// openRetryPause is the time between two tries to open a new stream.
const openRetryPause = 50 * time.Millisecond

// Stream looks at a stream.
func (w *Wire) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	stream, err := w.lookUpStream(ctx, name)
	if err == nil && stream.CachedInfo().Config.Metadata[closedKey] != "" {
		return nil, jetstream.ErrStreamNotFound
	}
	return stream, err
}

func (w *Wire) lookUpStream(ctx context.Context, name string) (jetstream.Stream, error) {
	return w.streamCall(ctx, "$JS.API.STREAM.INFO."+name, func(ctx context.Context) (jetstream.Stream, error) {
		return w.JS.Stream(ctx, name)
	})
}

// FindOrMake looks at a stream, and makes it if it does not exist. Its sequences start at the present time in microseconds: they
// identify messages in journals and in what was handed to apps, and none may come again when the stream is deleted and made anew. Many
// agents can call it at once.
//
// If the server has the files of a stream of that name, the new stream keeps their messages. That takes the rights to purge and to
// update it. Such a stream gets cfg.FirstSeq, which is 0 or the setting that it had. It gets no sources and no refusing limit for each
// subject, since those depend on what it holds.
func (w *Wire) FindOrMake(ctx context.Context, cfg jetstream.StreamConfig) (jetstream.Stream, error) {
	stream, err := w.lookUpStream(ctx, cfg.Name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		stream, err = w.create(ctx, cfg)
	}
	if err != nil {
		return nil, err
	}
	return w.openWithRetries(ctx, stream, cfg)
}

// openWithRetries repeats open for up to AnswerWait while NATS reports that the stream does not exist. In a cluster, the stream's
// server can confirm the creation before the meta leader has applied it. Until then, the meta leader answers "not found".
// Each try starts from the stream's current state, so it purges only what a first try would.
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

// create creates a stream, closed if this identity can open it afterwards.
func (w *Wire) create(ctx context.Context, cfg jetstream.StreamConfig) (jetstream.Stream, error) {
	cfg.FirstSeq = uint64(time.Now().UnixMicro())
	if cfg.Storage == jetstream.FileStorage && cfg.Replicas <= 1 {
		if may, err := w.mayOpen(ctx, cfg.Name); err != nil {
			return nil, err
		} else if may {
			cfg = closedConfig(cfg)
		}
	}
	stream, err := w.streamCall(ctx, "$JS.API.STREAM.CREATE."+cfg.Name, func(ctx context.Context) (jetstream.Stream, error) {
		return w.JS.CreateStream(ctx, cfg)
	})
	if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) {
		return w.lookUpStream(ctx, cfg.Name) // another agent was faster
	}
	return stream, err
}

func closedConfig(c jetstream.StreamConfig) jetstream.StreamConfig {
	metadata := map[string]string{closedKey: strconv.FormatUint(c.FirstSeq, 10)}
	maps.Copy(metadata, c.Metadata)
	c.Metadata, c.FirstSeq = metadata, 0
	c.Subjects, c.Sources, c.RePublish = []string{closedKey + "." + c.Name}, nil, nil
	if c.DiscardNewPerSubject { // loading would drop what is beyond the limit
		c.MaxMsgsPerSubject, c.DiscardNewPerSubject = -1, false
	}
	return c
}

// open takes the remaining steps for a closed stream. It returns any other stream as it is.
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
	c.Subjects, c.RePublish = cfg.Subjects, cfg.RePublish
	if state.Msgs > 0 && state.FirstSeq < first { // the server has loaded them from its disk
		if cfg.FirstSeq <= state.FirstSeq { // a higher one would purge them at the next restart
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

// advanceSequence makes an empty stream go on with a sequence. It checks the result, because a restart purges what lies before first_seq.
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

// mayOpen reports whether this identity may purge and update a stream. JetStream refuses both requests, whether the stream exists or
// not: the purge has two bounds, and the update names another stream. They are valid JSON, so the server logs no warning.
func (w *Wire) mayOpen(ctx context.Context, name string) (bool, error) {
	if may, err := w.probePermission(ctx, "STREAM.PURGE."+name, map[string]int{"seq": 2, "keep": 1}); !may {
		return false, err
	}
	return w.probePermission(ctx, "STREAM.UPDATE."+name, map[string]string{"name": "fairlead-checks-access", "storage": "file"})
}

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
