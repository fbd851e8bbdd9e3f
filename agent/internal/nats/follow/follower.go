package follow

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// ReadsAtATime bounds the single reads of one task.
	ReadsAtATime = 8
	// pageRows is how many messages are read before the loop indexes them.
	pageRows = 512
	// rowsPerStep is the number of new rows that ends a step of the loop. One batch of the history has up to 1,024.
	rowsPerStep = 4096
	// minScanGap is the gap from which a consumer that brings only headers is cheaper than single reads.
	minScanGap = 8
	// scanPause is how long messages are read singly after the server refused a consumer.
	scanPause = 10 * time.Second
	// maxEarlyNotices bounds the notices that are kept while the index catches up.
	maxEarlyNotices = 1 << 16
	// freshnessPeriod is how long an index of a stream that only the leader writes counts as complete, without a look at the stream.
	freshnessPeriod = time.Second
	// idleTimeout is how long an index that nobody uses is kept.
	idleTimeout = time.Hour
)

// Sink is an index that a follower fills.
type Sink[R any] interface {
	Add(seq uint64, row R)
	DropBelow(seq uint64)
}

// Numbered is the row of one stored message.
type Numbered[R any] struct {
	Seq    uint64
	Stored time.Time // zero if it is not known
	Row    R
}

// Follower keeps an index complete up to a sequence of a stream. Notices extend it for free; any gap is read from the stream.
//
// Set the exported fields before the first call. Call Sync off the loop, and all other methods on it.
type Follower[R any] struct {
	Term   *Term
	Wire   *wire.Wire
	Stream string
	Scans  bool                 // agents may make consumers on the stream
	Own    bool                 // only the leader adds to the stream, and it calls Heard or Outdate
	Parse  func(*wire.Stored) R // runs off the loop
	RowsOf func(R) int          // how many rows a message adds to the index; nil means one
	Index  Sink[R]

	// Owned by the loop.
	next      uint64 // every stored message below it is indexed; 0 while nobody has asked
	epoch     int    // counts resets, so that a read from before one is discarded
	used      time.Time
	freshness freshness
	round     *round        // nil unless the follower is catching up
	early     []Numbered[R] // consecutive notices beyond next

	// newest is the latest indexed message whose stored time is known. While the stream has it, it has not lost any before it.
	newest journal.Mark
	wrote  uint64 // the leader's latest write to an own stream

	removed uint64 // how many messages had left the stream at the latest sync
}

// freshness says whether an index is known to be complete.
type freshness struct {
	checked  time.Time // when the last sync began that reached the stream's end
	outdated time.Time // when the stream last got a message that the index may lack
	messages uint64    // in the stream when it was checked
}

// Outdate says that the stream may have a message that the index lacks.
func (f *Follower[R]) Outdate() { f.freshness.outdated = time.Now() }

// round is the time until a follower has indexed more, or has stopped.
type round struct {
	over chan struct{} // closed by the loop; queries wait on it
	err  error
}

// Heard takes the notice of a stored message.
func (f *Follower[R]) Heard(r Numbered[R]) {
	if r.Seq > f.next {
		f.Outdate()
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

// Written is Heard for a write of the leader's own. Those come in order, so one that does not advance shows a lost end.
func (f *Follower[R]) Written(seq uint64, row R) {
	if seq <= f.wrote {
		f.Reset()
	}
	f.wrote = seq
	if seq < f.next { // a read was faster, or the index has another message there: the next sync tells
		f.Outdate()
	}
	f.Heard(Numbered[R]{Seq: seq, Row: row})
}

// Reset empties the index. The next query builds it again.
func (f *Follower[R]) Reset() {
	f.Index.DropBelow(f.next)
	f.next, f.early, f.removed, f.newest = 0, nil, 0, journal.Mark{}
	f.epoch++
	f.Outdate()
	f.endRound(nil)
}

// Next returns the sequence below which every stored message is indexed. It is 0 while nobody has asked.
func (f *Follower[R]) Next() uint64 { return f.next }

// Epoch counts how often the index was emptied. A search in several steps must start again when it changes.
func (f *Follower[R]) Epoch() int { return f.epoch }

// Removed returns how many messages had left the stream at the latest Sync.
func (f *Follower[R]) Removed() uint64 { return f.removed }

// Use keeps the index from being dropped as idle.
func (f *Follower[R]) Use(now time.Time) { f.used = now }

// DropIfIdle empties an index that nobody has used for an hour.
func (f *Follower[R]) DropIfIdle(now time.Time) {
	if f.next > 0 && now.Sub(f.used) > idleTimeout {
		f.Reset()
	}
}

func (f *Follower[R]) endRound(err error) {
	if f.round != nil {
		f.round.err = err
		close(f.round.over)
		f.round = nil
	}
}

// Sync waits until the index has all that the stream holds now, or until enough, which may be nil, returns true on the loop.
// It returns how many messages the stream holds. At the deadline it returns ErrAskAgain, and the index goes on warming.
func (f *Follower[R]) Sync(deadline time.Time, enough func() bool) (messages uint64, err error) {
	var before uint64
	var known freshness
	var newest journal.Mark
	if err := f.Term.On(func() { before, known, newest = f.next, f.freshness, f.newest }); err != nil {
		return 0, err
	}
	began := time.Now()
	if f.Own && known.checked.After(known.outdated) && began.Sub(known.checked) < freshnessPeriod {
		return known.messages, nil
	}
	info, err := f.Wire.Info(f.Term.Ctx, f.Stream, "", 0)
	if errors.Is(err, wire.ErrStreamMissing) {
		return 0, f.Term.On(f.Reset)
	}
	if err != nil {
		return 0, err
	}
	reused, err := f.isSequenceReused(newest, info)
	if err != nil {
		return 0, err
	}
	if reused || info.State.LastSeq+1 < before { // the stream was made anew, or has lost its end
		f.Term.Post(f.Reset)
	}
	for {
		var r *round
		if err := f.Term.On(func() { r = f.startCatchUp(info, began, enough) }); err != nil || r == nil {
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

// isSequenceReused reports whether the stream has another message under the sequence of an indexed one. It runs off the loop.
func (f *Follower[R]) isSequenceReused(indexed journal.Mark, info *wire.StreamInfo) (bool, error) {
	state := &info.State
	if indexed.Seq < max(state.FirstSeq, 1) || indexed.Seq > state.LastSeq || indexed.Is(journal.Mark{Seq: state.LastSeq, At: state.LastTime}) {
		return false, nil
	}
	s, err := f.Wire.Read(f.Term.Ctx, f.Stream, wire.Look{Seq: indexed.Seq})
	return s != nil && !s.Time.Equal(indexed.At), err
}

// startCatchUp starts to catch up with a stream as it was when asked. It returns the round to wait for; nil if there is no need.
func (f *Follower[R]) startCatchUp(info *wire.StreamInfo, asked time.Time, enough func() bool) *round {
	first, last := info.State.FirstSeq, info.State.LastSeq
	f.used = time.Now()
	f.Compare(first, last-info.State.Messages)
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

// Compare tells the follower where its stream begins, and how many messages have left it. From then on, notices extend the index.
func (f *Follower[R]) Compare(first, removed uint64) {
	f.removed = max(f.removed, removed)
	f.next = max(f.next, first, 1)
	f.Index.DropBelow(first)
}

// extend takes one step in indexing what was read up to a sequence, and the notices that follow it. Call it again with the same
// arguments until it is done.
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
