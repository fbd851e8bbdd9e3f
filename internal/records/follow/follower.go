package follow

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// MaxConcurrentReads is the maximum number of single-message reads that one task runs in parallel.
	MaxConcurrentReads = 8
	// pageRows is the number of messages that are read before the event loop indexes them.
	pageRows = 512
	// rowsPerStep is the number of new rows after which an indexing step yields the event loop. One message of the
	// history stream can add up to 1,024 rows.
	rowsPerStep = 4096
	// minScanGap is the number of missing messages from which a headers-only consumer is cheaper than single reads.
	minScanGap = 8
	// scanPause is how long a catch-up reads messages one by one after a consumer has finished, or has failed without
	// delivering a message.
	scanPause = 10 * time.Second
	// maxEarlyNotices limits the notifications of new messages that are buffered while the index catches up.
	maxEarlyNotices = 1 << 16
	// freshnessPeriod is how long after a sync an index counts as complete without another check of the stream. It
	// applies only to streams that the leader alone writes.
	freshnessPeriod = time.Second
	// idleTimeout is how long an unused index is kept.
	idleTimeout = time.Hour
)

// Sink is the index that a [Follower] fills with one row for each message.
type Sink[R any] interface {
	Add(seq uint64, row R)
	DropBelow(seq uint64)
}

// Numbered is the index row of one stored message, together with the message's sequence and the time when it was
// stored.
type Numbered[R any] struct {
	Seq    uint64
	Stored time.Time // zero if it is not known
	Row    R
}

// Follower keeps an in-memory index of a stream's messages up to date. When it is notified of a new message, it adds
// the message to the index without reading the stream. It reads the stream only for the messages that it has missed.
//
// Set the exported fields before the first call. Call Sync outside the leader's event loop, and all other methods on
// the loop.
type Follower[R any] struct {
	Term    *Term
	Wire    *wire.Wire
	Stream  string
	CanScan bool // agents may create consumers on the stream
	// LeaderOnly is true if only the leader appends to the stream. The leader must then call RecordStored,
	// RecordWritten or MarkStale for each message.
	LeaderOnly bool
	Parse      func(*wire.Stored) R // builds a message's row; runs outside the loop
	RowsOf     func(R) int          // how many rows a message adds to the index; nil means one
	Index      Sink[R]

	// The event loop owns the remaining fields.
	next      uint64 // all messages below it are indexed; 0 before the first query
	epoch     int    // counts resets, so that reads begun before a reset are discarded
	used      time.Time
	freshness freshness
	round     *round        // nil unless the follower is catching up
	early     []Numbered[R] // consecutive notifications that are ahead of next

	// newest is the latest indexed message whose stored time is known. As long as the stream still has this message, it
	// has not reused any earlier sequence.
	newest journal.Mark
	wrote  uint64 // the sequence of the leader's latest write; see RecordWritten

	removed uint64 // messages removed from the stream, as of the latest sync
}

// freshness records when an index was last known to be complete, so that Sync can skip its check of the stream.
type freshness struct {
	checked  time.Time // the start of the last sync that reached the stream's end
	outdated time.Time // when the stream last got a message that the index may lack
	messages uint64    // the stream's message count at that sync
}

// MarkStale records that the stream may have a message that the index lacks, so that the next Sync checks the stream.
func (f *Follower[R]) MarkStale() { f.freshness.outdated = time.Now() }

// round lets queries wait while the follower reads missing messages from the stream. A round ends as soon as the
// follower has indexed more messages, or has stopped reading.
type round struct {
	over chan struct{} // closed by the loop; queries wait on it
	err  error
}

// RecordStored handles the notification that a message was stored. It indexes the message if it is the next one in
// sequence.
//
// If earlier messages are missing from the index, the message cannot be added yet. It is buffered if the follower is
// already reading the missing messages. Otherwise the next Sync reads it from the stream.
func (f *Follower[R]) RecordStored(r Numbered[R]) {
	if r.Seq > f.next {
		f.MarkStale()
	}
	switch n := len(f.early); {
	case r.Seq == f.next:
		f.add(r)
	case r.Seq < f.next || f.round == nil:
	case n == maxEarlyNotices || n > 0 && f.early[n-1].Seq+1 != r.Seq:
		f.early = append(f.early[:0], r)
	default:
		f.early = append(f.early, r)
	}
}

// RecordWritten indexes a message that the leader itself has written, as [Follower.RecordStored] does. The leader's
// writes are confirmed in order, so a sequence that does not increase shows that the stream has lost its newest
// messages. RecordWritten then resets the index.
func (f *Follower[R]) RecordWritten(seq uint64, row R) {
	if seq <= f.wrote {
		f.Reset()
	}
	f.wrote = seq
	// Either a read indexed this message first, or the index has another message at seq. The next sync finds out.
	if seq < f.next {
		f.MarkStale()
	}
	f.RecordStored(Numbered[R]{Seq: seq, Row: row})
}

// Reset empties the index. The next query builds it again.
func (f *Follower[R]) Reset() {
	f.Index.DropBelow(f.next)
	f.next, f.early, f.removed, f.newest = 0, nil, 0, journal.Mark{}
	f.epoch++
	f.MarkStale()
	f.endRound(nil)
}

// Next returns the sequence below which every stored message is indexed. It returns 0 before the first query.
func (f *Follower[R]) Next() uint64 { return f.next }

// Epoch returns how many times the index has been emptied. A search that takes several steps must restart if this
// number changes.
func (f *Follower[R]) Epoch() int { return f.epoch }

// Removed returns how many messages had been removed from the stream at the time of the latest Sync.
func (f *Follower[R]) Removed() uint64 { return f.removed }

// Touch marks the index as used at now, so that it is not dropped as idle.
func (f *Follower[R]) Touch(now time.Time) { f.used = now }

// DropIfIdle empties the index if it has not been used for an hour.
func (f *Follower[R]) DropIfIdle(now time.Time) {
	if f.next > 0 && now.Sub(f.used) > idleTimeout {
		f.Reset()
	}
}

// endRound wakes the queries that are waiting for the follower to index more messages, if there are any, and passes the
// error to them.
func (f *Follower[R]) endRound(err error) {
	if f.round != nil {
		f.round.err = err
		close(f.round.over)
		f.round = nil
	}
}

// Sync waits until the index has every message that the stream holds now, and returns the stream's message count. At
// the deadline it returns [ErrAskAgain], and indexing continues in the background.
//
// The optional callback lets the caller stop waiting early. It runs on the event loop, and Sync returns as soon as the
// callback returns true.
func (f *Follower[R]) Sync(deadline time.Time, enough func() bool) (messages uint64, err error) {
	var before uint64
	var known freshness
	var newest journal.Mark
	if err := f.Term.Call(func() { before, known, newest = f.next, f.freshness, f.newest }); err != nil {
		return 0, err
	}
	began := time.Now()
	if f.LeaderOnly && known.checked.After(known.outdated) && began.Sub(known.checked) < freshnessPeriod {
		return known.messages, nil
	}
	info, err := f.Wire.Info(f.Term.Ctx, f.Stream, "", 0)
	if errors.Is(err, wire.ErrStreamMissing) {
		return 0, f.Term.Call(f.Reset)
	}
	if err != nil {
		return 0, err
	}
	reused, err := f.isSequenceReused(newest, info)
	if err != nil {
		return 0, err
	}
	if reused || info.State.LastSeq+1 < before { // the stream was recreated, or lost its newest messages
		f.Term.Post(f.Reset)
	}
	for {
		var r *round
		if err := f.Term.Call(func() { r = f.startCatchUp(info, began, enough) }); err != nil || r == nil {
			return info.State.Messages, err
		}
		select {
		case <-r.over:
			if r.err != nil {
				return 0, r.err
			}
		case <-time.After(time.Until(deadline)):
			return 0, ErrAskAgain
		case <-f.Term.Ctx.Done():
		}
	}
}

// isSequenceReused reports whether the stream has replaced an indexed message with a different message that has the
// same sequence. It runs outside the event loop.
func (f *Follower[R]) isSequenceReused(indexed journal.Mark, info *wire.StreamInfo) (bool, error) {
	state := &info.State
	if indexed.Seq < max(state.FirstSeq, 1) || indexed.Seq > state.LastSeq || indexed.Is(journal.Mark{Seq: state.LastSeq, At: state.LastTime}) {
		return false, nil
	}
	s, err := f.Wire.Read(f.Term.Ctx, f.Stream, wire.Look{Seq: indexed.Seq})
	return s != nil && !s.Time.Equal(indexed.At), err
}

// startCatchUp starts to read the messages that the index lacks, unless they are already being read. It reads up to the
// last sequence in the given stream info. The time argument says when that info was requested.
//
// It returns a value on which the caller can wait for progress. It returns nil if the index is already complete, or if
// the optional callback reports that the index has enough.
func (f *Follower[R]) startCatchUp(info *wire.StreamInfo, asked time.Time, enough func() bool) *round {
	first, last := info.State.FirstSeq, info.State.LastSeq
	f.used = time.Now()
	f.SetBounds(first, last-info.State.Messages)
	if f.next > last {
		f.freshness.checked, f.freshness.messages = asked, info.State.Messages
		return nil
	}
	if enough != nil && enough() {
		return nil
	}
	if f.round == nil {
		f.round = &round{over: make(chan struct{})}
		go (&catchUp[R]{Follower: f, epoch: f.epoch, from: f.next, last: last}).run()
	}
	return f.round
}

// SetBounds tells the follower the stream's first sequence, and how many messages have been removed from the stream. It
// drops the index rows below that sequence. After this call, the follower adds new messages to the index when it is
// notified of them.
func (f *Follower[R]) SetBounds(first, removed uint64) {
	f.removed = max(f.removed, removed)
	f.next = max(f.next, first, 1)
	f.Index.DropBelow(first)
}

// extend adds rows that were read from the stream to the index. The second argument is the first sequence that the rows
// do not cover. After the rows, extend adds the following messages whose notifications were buffered.
//
// Each call stops after about rowsPerStep new rows. Call extend again with the same arguments until it returns true.
func (f *Follower[R]) extend(rows []Numbered[R], next uint64) (done bool) {
	budget := rowsPerStep
	for ; len(rows) > 0 && budget > 0; rows = rows[1:] {
		budget -= f.add(rows[0])
	}
	if len(rows) == 0 {
		f.next = max(f.next, next)
	}
	for ; len(f.early) > 0 && f.early[0].Seq <= f.next && budget > 0; f.early = f.early[1:] {
		budget -= f.add(f.early[0])
	}
	if len(f.early) == 0 {
		f.early = nil
	}
	f.endRound(nil)
	f.round = &round{over: make(chan struct{})}
	return budget > 0
}

// add indexes the stream's next message, unless the index has it already. It returns the number of new rows.
func (f *Follower[R]) add(r Numbered[R]) int {
	if r.Seq < f.next {
		return 0
	}
	f.Index.Add(r.Seq, r.Row)
	f.next = r.Seq + 1
	if !r.Stored.IsZero() {
		f.newest = journal.Mark{Seq: r.Seq, At: r.Stored}
	}
	if f.RowsOf == nil {
		return 1
	}
	return f.RowsOf(r.Row)
}
