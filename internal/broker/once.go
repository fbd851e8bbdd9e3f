package broker

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// A publish with a token (see [api.OnceHeader]) is stored under a message id that is derived from that token. JetStream
// then drops its repeats. Two cases need more than that.
//
// A delayed job is stored in another stream, which its repeat does not reach once the job is due. That stream also
// forgets the job if NATS restarts after it has entered the queue. So a delayed publish first stores a marker in the
// queue's stream: a stand-in that names the job's handle. A repeat follows the marker to the job. If it finds none, the
// first publish has failed or is still under way, and the repeat stores the job under the same handle and message id.
//
// A publish without a token stores a job with a dedup window under the job's id. So a publish with both a token and a window
// does the same while JetStream remembers that id.

const (
	// onceIDPrefix starts the message id of a job with a token, and markerIDPrefix that of its marker. No encoded tenant
	// key starts with either.
	onceIDPrefix   = "=once:"
	markerIDPrefix = "=once-delayed:"
)

func onceID(keyToken, once string) string { return onceIDPrefix + keyToken + ":" + once }

func (j *publishOp) markerID() string { return markerIDPrefix + j.token + ":" + j.Once }

// checksToken reports whether the publish must look for an earlier one with its token before it writes.
func (p *Publication) checksToken() bool {
	return p.Once != "" && (!p.At.IsZero() || p.Dedup != api.DedupNone)
}

// awaitTokenCheck is like checkToken, but waits briefly for a stream that does not respond.
func (j *publishOp) awaitTokenCheck() (Receipt, error) {
	for {
		if r, err := j.checkToken(); !j.pauseForStream(err) {
			return r, err
		}
	}
}

// checkToken returns the receipt of a duplicate if an earlier publish with the same token has stored its job. Otherwise
// it decides whether the token or the job's id will recognise a repeat. It blocks.
func (j *publishOp) checkToken() (Receipt, error) {
	if !j.At.IsZero() {
		if r, err := j.findDelayedByToken(); r.Duplicate || err != nil {
			return r, err
		}
	}
	hasWindow, byID := j.Dedup == "" || j.Dedup == api.DedupWindow, false
	if hasWindow {
		holder, err := j.findInQueue(j.qualifiedID())
		if err != nil {
			return Receipt{}, err
		}
		byID = holder.Duplicate
	}
	if byID || j.isDelayed() || j.dedupsUnfinished() { // in all other cases, the write itself finds the earlier job
		if r, err := j.findInQueue(onceID(j.token, j.Once)); r.Duplicate || err != nil {
			return r, err
		}
	}
	if byID {
		j.Once, j.handle = "", ""
	} else if hasWindow {
		j.Dedup = api.DedupNone
	}
	return Receipt{}, nil
}

// findDelayedByToken returns the receipt of a duplicate if an earlier publish with the same token has stored a delayed
// job. If that publish has stored only its marker, findDelayedByToken adopts the marker's handle.
func (j *publishOp) findDelayedByToken() (Receipt, error) {
	marker, err := j.findInQueue(j.markerID())
	if marker.Duplicate {
		err = j.adoptHandle(marker.Seq)
	}
	if err != nil {
		return Receipt{}, err
	}
	if j.handle != "" {
		// The mover deletes an original only after it has stored the copy, so this order cannot miss both.
		if original, err := j.c.Delays.Next(context.Background(), j.queue.Name, j.token, j.handle, 1); original != nil || err != nil {
			return Receipt{Delayed: j.handle, Level: j.level(), Duplicate: err == nil}, err
		}
		if r, err := j.findInQueue(delays.CopyID(j.handle)); r.Duplicate || err != nil {
			return r, err
		}
	}
	// The job may have been cancelled, or the queue may have had no room for its marker.
	subject := names.Delayed{Class: names.NoPriority, Token: j.token, Handle: names.NewHandle(j.now)}.Subject()
	ack, err := j.probe(j.c.names.DelayPrefix(j.queue.Name)+subject, onceID(j.token, j.Once))
	if errors.Is(err, wire.ErrNobody) { // a job that is due needs no delay stream
		err = nil
	}
	return Receipt{Level: j.level(), Duplicate: ack.Duplicate}, err
}

// storeMarker chooses the handle of a delayed job with a token, and records it in the queue's stream. The publish
// continues without a marker if the stream refuses it.
func (j *publishOp) storeMarker(m *nats.Msg) error {
	if j.handle != "" || j.willBeRefused() {
		return nil
	}
	handle := delays.NewHandle(m.Header, j.At)
	marker := &nats.Msg{Subject: m.Subject, Header: nats.Header{headers.MsgID: {j.markerID()}, headers.StandIn: {handle}}}
	headers.SetExpiry(marker.Header, time.Unix(1, 0), time.Now(), j.queue.DedupWindow)
	switch w := j.write(marker); {
	case errors.Is(w.err, wire.ErrOutcomeUnknown): // a marker that arrives late must not name another handle than the job's
		return w.err
	case w.ack.Duplicate:
		return j.adoptHandle(w.ack.Sequence)
	}
	j.handle = handle
	return nil
}

// adoptHandle gives the job the handle that the marker with the given sequence names, unless that marker is gone.
func (j *publishOp) adoptHandle(seq uint64) error {
	marker, err := j.c.wire.Read(context.Background(), j.c.names.Stream(j.queue.Name), wire.Look{Seq: seq})
	if marker != nil {
		if _, valid := names.ParseHandle(marker.Header.Get(headers.StandIn)); valid {
			j.handle = marker.Header.Get(headers.StandIn)
		}
	}
	return err
}

// findInQueue returns the receipt of a duplicate if the queue's stream remembers the given message id.
func (j *publishOp) findInQueue(id string) (Receipt, error) {
	ack, err := j.probe(j.c.names.SubjectPrefix(j.queue.Name)+names.NoPriority+"."+j.token, id)
	return Receipt{Seq: ack.Sequence, Level: j.level(), Duplicate: ack.Duplicate}, err
}

// probe asks the stream of the given subject whether it remembers a message id. The ack is zero if it does not.
func (j *publishOp) probe(subject, id string) (wire.PubAck, error) {
	m := wire.ProbeOf(&nats.Msg{Subject: subject, Header: nats.Header{headers.MsgID: {id}}})
	ack, err := wire.Await(context.Background(), func(done func(wire.PubAck, error)) { j.c.wire.Write(m, done) })
	if wire.IsUnknownID(err) {
		return wire.PubAck{}, nil
	}
	return ack, err
}

// repeatsToken reports whether JetStream has dropped a write because an earlier publish had the same token. After a
// write that the agent has repeated itself, the job counts as this publish's own.
func (j *publishOp) repeatsToken(ack wire.PubAck) bool {
	return j.Once != "" && ack.Duplicate && !ack.Repeated
}
