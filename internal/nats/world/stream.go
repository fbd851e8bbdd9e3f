package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/sources"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// getMessage reads one message from the stream's leader in the background, and calls done on the event loop. The
// message is nil if there is none.
func (w *World) getMessage(stream string, look wire.Look, done func(*wire.Stored, error)) {
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
		defer cancel()
		s, err := w.Wire.Read(ctx, stream, look)
		w.loop.Post(func() { done(s, streamError(err)) })
	}()
}

// streamError converts an error of package wire into the matching error of package leader. It returns other errors
// unchanged.
func streamError(err error) error {
	if errors.Is(err, wire.ErrStreamMissing) {
		return leader.ErrNoStream
	}
	if errors.Is(err, wire.ErrLeaderless) {
		return leader.ErrReplica
	}
	if denied := new(wire.NotPermittedError); errors.As(err, &denied) {
		return fmt.Errorf("%w: %s", leader.ErrForbidden, denied.Sentence())
	}
	return err
}

const (
	// maxPageTimeout is the upper limit of the timeout for one page of a listing.
	maxPageTimeout = 20 * time.Second
	// listingTimeout is the timeout for all pages together.
	listingTimeout = 2 * time.Minute
	// sourceTimeout is how long a query to a source stream is retried, and sourceRetryPause is the time between two
	// tries.
	sourceTimeout    = 15 * time.Second
	sourceRetryPause = 250 * time.Millisecond
)

// Look fetches the first and last sequence and the size of the queue's stream, and passes them to done.
func (w *World) Look(done func(leader.Ends, error)) {
	go func() {
		var ends leader.Ends
		i, err := w.describe("", readTimeout)
		if i != nil {
			ends = endsOf(i)
		}
		w.loop.Post(func() { done(ends, err) })
	}()
}

// describe fetches the info of the queue's stream, with the subjects that match filter. An empty filter lists no
// subjects. It blocks, and may return info together with an error.
func (w *World) describe(filter string, pageTimeout time.Duration) (*wire.StreamInfo, error) {
	ctx, cancel := context.WithTimeout(context.Background(), listingTimeout)
	defer cancel()
	stream := w.Names.Stream(w.name)
	i, err := w.Wire.SubjectsWithin(ctx, pageTimeout, stream, filter)
	if err == nil {
		w.replicas.Store(int32(i.Config.Replicas))
		w.messages.Store(i.State.Messages)
		err = i.Align(func() (*wire.StreamInfo, error) { return w.Wire.SubjectsWithin(ctx, pageTimeout, stream, "") })
	}
	return i, streamError(err)
}

func endsOf(i *wire.StreamInfo) leader.Ends {
	s := &i.State
	return leader.Ends{
		First: s.FirstSeq, Last: s.LastSeq, Messages: s.Messages, Bytes: s.Bytes,
		Origin: i.Config.FirstSeq, Created: i.Created.UnixMicro(), LastAt: s.LastTime, Now: i.Now, Replicas: i.Config.Replicas,
	}
}

// Since finds the first message in the queue's stream that was stored after the given time. It passes that message's
// sequence and stored time to done, or a zero Mark if there is no such message.
func (w *World) Since(at time.Time, done func(journal.Mark, error)) {
	from := at.Add(1)
	w.getMessage(w.Names.Stream(w.name), wire.Look{Time: &from, Filter: w.Names.Subjects(w.name)}, func(s *wire.Stored, err error) {
		if s == nil {
			done(journal.Mark{}, err)
			return
		}
		done(journal.Mark{Seq: s.Seq, At: s.Time}, nil)
	})
}

// SourceSince queries a source stream, from which the queue copies messages. It finds the first message that was stored
// after the given time, and checks whether the stream also has older ones. It retries while that stream's servers elect
// a leader, as they do after a restart.
func (w *World) SourceSince(stream string, at time.Time, done func(sources.Reply, error)) {
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), sourceTimeout)
		defer cancel()
		reply, err := w.askSource(ctx, stream, at)
		for ctx.Err() == nil && err != nil && !errors.Is(err, wire.ErrStreamMissing) && !errors.As(err, new(*wire.NotPermittedError)) && w.Wire.Connected() {
			time.Sleep(sourceRetryPause)
			reply, err = w.askSource(ctx, stream, at)
		}
		w.loop.Post(func() { done(reply, err) })
	}()
}

// askSource finds the first message that a source stream stored after the given time, and checks whether the stream
// also holds older messages. It does the check second, so that a stream that is recreated between the two reads is not
// mistaken for the old stream.
func (w *World) askSource(ctx context.Context, stream string, at time.Time) (sources.Reply, error) {
	from := at.Add(1)
	first, err := w.Wire.Read(ctx, stream, wire.Look{Time: &from, Filter: ">"})
	if err != nil {
		return sources.Reply{}, err
	}
	oldest, err := w.Wire.Read(ctx, stream, wire.Look{Seq: 1, Filter: ">"})
	if err != nil {
		return sources.Reply{}, err
	}
	reply := sources.Reply{HasOlder: oldest != nil && !oldest.Time.After(at)}
	if first != nil {
		reply.First = first.Seq
	}
	return reply, nil
}

// deleteConcurrency returns how many deletes to run in parallel, given the number of messages to delete. The result is
// 4 for up to about 700 messages, and grows to 128 at 4,096 messages.
//
// Low concurrency leaves the server free for publishes and reads. It grows because a few parallel deletes cannot keep
// up with a flood of messages, especially over a network.
func deleteConcurrency(total int) int {
	const minLimit, maxLimit, maxLimitAt = 4, 128, 4096
	n := min(total, maxLimitAt)
	return max(n*n/(maxLimitAt*maxLimitAt/maxLimit), minLimit)
}

// Remove deletes messages from the queue's stream. The journal operation says which: it can name a range to purge,
// individual sequences, or both.
func (w *World) Remove(op journal.Op, done func(error)) {
	go func() {
		err := w.remove(op)
		if refused := new(wire.APIError); errors.As(err, &refused) {
			w.Log.Warn("JetStream refused to delete a message", "queue", w.name, "error", err) // the leader tries again
		}
		w.loop.Post(func() { done(err) })
	}()
}

// remove does the blocking work of [World.Remove]. It first checks that the server can read the affected messages. It
// then purges the messages with a sequence lower than op.Seq, and deletes those in op.Seqs one by one.
func (w *World) remove(op journal.Op) error {
	ctx, stream := context.Background(), w.Names.Stream(w.name) // each request has its own timeout
	filter := ""
	if op.Line != "" {
		filter = w.Names.SubjectPrefix(w.name) + op.Line
	}
	if span := spanOf(op, filter); span.Last > 0 {
		if err := w.Wire.Removable(ctx, stream, span); err != nil {
			return err
		}
	}
	if op.Seq > 1 {
		if err := w.purge(ctx, stream, op.Seq, filter); err != nil {
			return err
		}
	}
	remove, concurrency := w.Wire.Delete, deleteConcurrency(len(op.Seqs))
	if op.Overwrite {
		remove, concurrency = w.Wire.Overwrite, 1
	}
	errs := make([]error, concurrency)
	var all sync.WaitGroup
	for first := range errs {
		all.Go(func() {
			for i := first; i < len(op.Seqs) && errs[first] == nil; i += len(errs) {
				_, errs[first] = remove(ctx, stream, op.Seqs[i])
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// purge removes the messages that match the filter and come before the given sequence.
//
// It works around a bug in nats-server 2.15.3. That server crashes if a purge without a filter leaves a message with a
// bad checksum as the stream's first. The message with the given sequence normally becomes the first, so purge reads it
// beforehand. If it cannot be read, purge deletes the earlier messages one by one instead.
func (w *World) purge(ctx context.Context, stream string, below uint64, filter string) error {
	if filter == "" && w.Wire.Local(stream) {
		stays, err := w.Wire.Read(ctx, stream, wire.Look{Seq: below, Filter: ">"})
		if stays != nil && stays.Seq > below || errors.Is(err, wire.ErrUnreadable) {
			return w.deleteBelow(ctx, stream, below)
		}
	}
	_, err := w.Wire.Purge(ctx, stream, below, filter)
	return err
}

// deleteBelow deletes, one by one, the messages that come before the given sequence. It stops at the first unreadable
// message.
func (w *World) deleteBelow(ctx context.Context, stream string, below uint64) error {
	for from := uint64(1); from < below; {
		next, err := w.Wire.ReadAtLeader(ctx, stream, wire.Look{Seq: from, Filter: ">"})
		if next == nil || next.Seq >= below {
			return err // an unreadable message stays until a later purge
		}
		if _, err := w.Wire.Delete(ctx, stream, next.Seq); err != nil {
			return err
		}
		from = next.Seq + 1
	}
	return nil
}

// spanOf returns the range of sequences from which a journal operation removes messages, by its purge or by its
// individual deletes. The filter is the subject filter of the purge. The result is zero if the operation removes
// nothing.
func spanOf(op journal.Op, filter string) wire.Span {
	switch purges, deletes := op.Seq > 1, len(op.Seqs) > 0; {
	case purges && deletes:
		return wire.Span{First: 1, Last: max(op.Seq-1, slices.Max(op.Seqs))}
	case purges:
		return wire.Span{First: 1, Last: op.Seq - 1, Filter: filter}
	case deletes:
		return wire.Span{First: slices.Min(op.Seqs), Last: slices.Max(op.Seqs)}
	}
	return wire.Span{}
}

// RemoveDelayed deletes a job from the queue's stream of delayed jobs, if the job is there.
func (w *World) RemoveDelayed(r delayed.Removal, done func(error)) {
	w.runInBackground(done, func(ctx context.Context) error { return w.Delays.Remove(ctx, w.def(), r) })
}

// DeadLetter stores m as a dead letter, if the queue keeps dead letters.
func (w *World) DeadLetter(m *queue.Message, given journal.Returned, urgent bool, done func(error)) {
	def := w.def()
	w.Dead.Store(def, m, given, urgent, func(err error) {
		switch full, isFull := errors.AsType[*wire.FullError](err); {
		case isFull && full.Reason == wire.FullShare:
			err = leader.ErrDeadLetterShare
		case isFull && def.DeadLetters.Overflow == config.OverflowRing:
			err = leader.ErrRingFull
		case isFull && def.FairShare.Storage:
			err = leader.ErrDeadLettersFull
		case wire.Unanswered(err):
			err = fmt.Errorf("%w (%w)", leader.ErrUnanswered, err)
		}
		w.loop.Post(func() { done(err) })
	})
}

// DroppedDeadLetters returns how many of the queue's dead letters this agent has dropped to make room.
func (w *World) DroppedDeadLetters() uint64 { return w.Dead.Counters.DeadTrimmed.Load(w.name, "") }
