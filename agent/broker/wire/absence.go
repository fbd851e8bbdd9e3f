package wire

import (
	"context"
	"math"
)

// ErrUnreadable says that JetStream finds no message where its own counts say that there is one. It gives that answer for every failure
// of its store, such as a damaged file or a lack of file descriptors. It wraps [ErrUnavailable].
var ErrUnreadable error = unreadableError{}

// unreadableError is an ErrUnavailable in other words: NATS can be reached.
type unreadableError struct{}

// Error implements error.
func (unreadableError) Error() string {
	return "the NATS server cannot read one of its stored messages, so its store may be damaged. Run " +
		"fairlead store check on the server's machine. Also check the server's log, disk and limit of open files"
}

// Unwrap makes errors.Is true for ErrUnavailable.
func (unreadableError) Unwrap() error { return ErrUnavailable }

const (
	// maxAbsenceChecks is how often a read and the counts may disagree before that is an error. They also differ when a message comes or
	// goes between the two requests.
	maxAbsenceChecks = 4
	// anySubject is the filter that covers a whole stream.
	anySubject = ">"
	// anySubjectLast is anySubject for the last message. With anySubject the server would try only the last sequence, which may be deleted.
	anySubjectLast = "*.>"
)

// confirmAbsent reports whether a second witness agrees that a look has nothing to find. Witnesses are the stream's counts, which the server
// keeps in memory, and reads that succeed: the server gives up at a block that it cannot load, and never reads past it.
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

// endsBefore reports whether the last message under a look's filter lies before the look's beginning.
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

func (w *Wire) hasNoSubjects(ctx context.Context, stream, filter string) (bool, error) {
	n, err := w.CountSubjects(ctx, stream, filter)
	return err == nil && n == 0, err
}

// CountSubjects counts the subjects under a filter that have messages. A page beyond the end has their number and no list.
func (w *Wire) CountSubjects(ctx context.Context, stream, filter string) (uint64, error) {
	info, err := w.Info(ctx, stream, filter, math.MaxInt32)
	if info == nil {
		return 0, err
	}
	return uint64(info.Total), err
}
