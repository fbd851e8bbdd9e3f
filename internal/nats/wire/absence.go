package wire

import (
	"context"
	"math"
)

// ErrUnreadable means that JetStream answers "no message found" although the stream's counts show that the message
// exists. JetStream gives that answer for every failure of its store, such as a damaged file or a lack of file
// descriptors. It wraps [ErrUnavailable].
var ErrUnreadable error = unreadableError{}

// unreadableError is the type of ErrUnreadable. It wraps ErrUnavailable, but does not use that error's text, which
// would wrongly say that NATS is not reachable.
type unreadableError struct{}

// Error returns a message that tells the operator to check the server's store.
func (unreadableError) Error() string {
	return "the NATS server cannot read one of its stored messages, so its store may be damaged. Run " +
		"fairlead store check on the server's machine. Also check the server's log, disk and limit of open files"
}

// Unwrap makes errors.Is true for ErrUnavailable.
func (unreadableError) Unwrap() error { return ErrUnavailable }

const (
	// maxAbsenceChecks is how many times a read may contradict the stream's counts before Read returns an error. The
	// two also disagree when a message is stored or deleted between the requests.
	maxAbsenceChecks = 4
	// anySubject is the filter that matches every message of a stream.
	anySubject = ">"
	// anySubjectLast replaces anySubject in a request for the last message. With anySubject, the server would try only
	// the last sequence, whose message may be deleted.
	anySubjectLast = "*.>"
)

// confirmAbsent double-checks a "no message found" reply, and reports whether there really is no message that matches
// the query. The reply alone is not enough, because a failing store gives the same reply.
//
// It accepts two kinds of evidence. One is the stream's message counts, which are reliable because the server keeps
// them in memory. The other is a successful read that passes over the place where the message would be. That is
// reliable because the server never reads past a block that it cannot load.
func (w *Wire) confirmAbsent(ctx context.Context, stream string, l Look) (bool, error) {
	if l.Last != "" {
		return w.hasNoSubjects(ctx, stream, l.Last)
	}
	if l.Filter != "" && l.Filter != anySubject && l.Time == nil && l.Seq <= 1 {
		return w.hasNoSubjects(ctx, stream, l.Filter)
	}
	info, err := w.Info(ctx, stream, "", 0)
	if err != nil {
		return false, err
	}
	state := &info.State
	if state.Messages == 0 || l.startsAfter(state.LastSeq, state.LastTime) || l.isExact() && l.Seq < state.FirstSeq {
		return true, nil
	}
	if l.isExact() {
		next, err := w.readOnce(ctx, stream, Look{Seq: l.Seq, Filter: anySubject})
		if next != nil || err != nil {
			return next != nil && next.Seq > l.Seq, err
		}
	}
	return w.endsBefore(ctx, stream, l)
}

// endsBefore reports whether the query starts after the last message that matches its filter, so that it cannot find a
// message.
func (w *Wire) endsBefore(ctx context.Context, stream string, l Look) (bool, error) {
	filter := l.Filter
	if filter == "" || filter == anySubject {
		filter = anySubjectLast
	}
	last, err := w.readOnce(ctx, stream, Look{Last: filter})
	if last != nil || err != nil {
		return last != nil && l.startsAfter(last.Seq, last.Time), err
	}
	return w.hasNoSubjects(ctx, stream, filter)
}

// hasNoSubjects reports whether the stream holds no message on any subject that matches filter.
func (w *Wire) hasNoSubjects(ctx context.Context, stream, filter string) (bool, error) {
	n, err := w.CountSubjects(ctx, stream, filter)
	return err == nil && n == 0, err
}

// CountSubjects returns the number of subjects that match filter and have messages. It requests a page beyond the end
// of the listing, so that the server sends only the total.
func (w *Wire) CountSubjects(ctx context.Context, stream, filter string) (uint64, error) {
	info, err := w.Info(ctx, stream, filter, math.MaxInt32)
	if info == nil {
		return 0, err
	}
	return uint64(info.Total), err
}
