package journal

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"
)

const (
	// maxSortedKeys is the size of the largest map that a snapshot writes in key order. The order only helps human
	// readers, and sorting a larger map would be one long step.
	maxSortedKeys = 8192
	// maxPieceEffort limits how many entries one call of Encoder.Next may visit without writing them, so that the call
	// stays short.
	maxPieceEffort = 1 << 15
)

// Encoder writes a point-in-time snapshot of a [State] piece by piece, while the state keeps changing.
//
// It does not copy the maps that grow with the number of jobs or tenants. Instead, [State.Apply] lets the encoder save
// each entry before changing it, so the snapshot still sees the old value.
type Encoder struct {
	state    *State
	out      *frozenMap[uint64, Running]
	back     *frozenMap[uint64, Returned]
	revoked  *frozenMap[uint64, Revoked]
	plans    *frozenMap[string, Named]
	newest   *frozenMap[string, Newest]
	accounts *frozenMap[string, Account]
	delayed  *frozenMap[string, Delayed]
	locks    *frozenMap[uint64, string]
	progress *frozenMap[uint64, string]
	charges  *frozenMap[uint64, []StepCharge]

	steps  []step
	text   []byte // output that Next has not returned yet
	effort int    // entries visited in this call of Next; see maxPieceEffort
}

// step encodes a small part of a snapshot, and reports whether it must be called again.
type step func() (more bool)

// Snapshot returns an encoder that writes the state as it is now. While that encoder is open, the caller must not open
// another one, and must not apply a [Cut] operation.
func (s *State) Snapshot() *Encoder {
	s.encoder = newEncoder(s)
	return s.encoder
}

// Encode returns the state as JSON.
func (s *State) Encode() []byte {
	e := newEncoder(s)
	for len(e.steps) > 0 {
		e.step()
	}
	return e.text
}

// Next returns the next piece of the snapshot's JSON, which has at most size bytes and does not split a UTF-8
// character. The piece may be empty. With the last piece, Next closes the encoder.
func (e *Encoder) Next(size int) (piece []byte, last bool) {
	e.effort = 0
	for len(e.text) <= size && len(e.steps) > 0 && e.effort < maxPieceEffort {
		e.step()
	}
	n := min(size, len(e.text))
	for n < len(e.text) && n > 1 && !utf8.RuneStart(e.text[n]) {
		n--
	}
	piece, e.text = e.text[:n:n], e.text[n:]
	last = len(e.text) == 0 && len(e.steps) == 0
	if last {
		e.Close()
	}
	return piece, last
}

// Close abandons the snapshot.
func (e *Encoder) Close() {
	if e.state.encoder == e {
		e.state.encoder = nil
	}
}

func (e *Encoder) step() {
	if !e.steps[0]() {
		e.steps[0] = nil
		e.steps = e.steps[1:]
	}
}

// preserve saves the current values of the entries that op is about to change, so that the snapshot does not see the
// change.
func (e *Encoder) preserve(op *Op) {
	switch op.Kind {
	case Plan:
		e.plans.preserve(op.Line)
	case Replace:
		e.newest.preserve(op.Line)
	case Delay:
		e.delayed.preserve(op.Line)
	case Source, Scanned: // newEncoder has already encoded these fields
	case Use:
		e.accounts.preserve(op.Line)
	case Revoke, Release:
		e.revoked.preserve(op.Seq)
		e.locks.preserve(op.Seq)
	default:
		e.out.preserve(op.Seq)
		e.back.preserve(op.Seq)
		e.progress.preserve(op.Seq)
		e.charges.preserve(op.Seq)
		e.locks.preserve(op.Seq)
	}
}

// newEncoder captures the state s, encodes its small fields at once, and prepares the steps that encode the rest.
func newEncoder(s *State) *Encoder {
	e := &Encoder{
		state: s, out: freeze(s.Out), back: freeze(s.Back), revoked: freeze(s.Ledger.Revoked),
		plans: freeze(s.Plans), newest: freeze(s.Newest), accounts: freeze(s.Ledger.Tenants), delayed: freeze(s.Delayed),
		locks: freeze(s.Locks), progress: freeze(s.Progress), charges: freeze(s.Charges),
	}
	e.writeOpenObject(s.smallFields())
	finished, ids := s.Finished.clone(), s.IDs.Clone()
	obsolete := func(n Newest) bool { // this version has nothing left to replace
		return n.Seq > 0 && finished.Has(n.Seq) && !ids.Withdrawn.Has(n.Seq) && n.Sweep == nil
	}
	writeText := func(seq uint64, text string) { e.writeMember(strconv.FormatUint(seq, 10), text) }
	e.steps = []step{
		e.finishedStep(finished.runs()),
		tableStep(e, `,"out":[`, ']', e.out, nil, func(seq uint64, r Running) { e.writeValue(outBodyOf(seq, r)) }),
		tableStep(e, `,"back":[`, ']', e.back, nil, func(seq uint64, b Returned) { e.writeValue(backBodyOf(seq, b)) }),
		e.undeletedStep(&s.Remains),
		objectStep(e, `,"plans":{`, e.plans, nil),
		objectStep(e, `,"newest":{`, e.newest, obsolete),
		objectStep(e, `,"delayed":{`, e.delayed, nil),
		tableStep(e, `,"locks":{`, '}', e.locks, nil, writeText),
		tableStep(e, `,"progress":{`, '}', e.progress, nil, writeText),
		tableStep(e, `,"charges":{`, '}', e.charges, nil, func(seq uint64, open []StepCharge) { e.writeMember(strconv.FormatUint(seq, 10), open) }),
	}
	if !s.Ledger.IsZero() {
		e.addAccountSteps(s.Ledger)
	}
	if !ids.IsZero() {
		e.addIDSteps(ids)
	}
	e.steps = append(e.steps, e.literalStep("}"))
	return e
}

// finishedStep returns the encoder step that writes the set of finished sequences in run-length encoding. Each call of
// the step encodes one bitmap chunk of the set.
func (e *Encoder) finishedStep(r *runs) step {
	g := container{e: e, open: `,"finished":[`, end: ']'}
	return func() bool {
		e.effort += wordsPerChunk
		return r.next(g.writeNumber) || g.close()
	}
}

func (e *Encoder) addIDSteps(ids IDs) {
	words := func(open string, bits Bits) step {
		return tableStep(e, open, '}', freeze(bits), nil, func(word, set uint64) { e.text = fmt.Appendf(e.text, `"%d":%d`, word, set) })
	}
	e.steps = append(e.steps, e.literalStep(`,"ids":{"v":1`), words(`,"withdrawn":{`, ids.Withdrawn), words(`,"superseded":{`, ids.Superseded),
		objectStep(e, `,"reserved":{`, freeze(ids.Reserved), nil), e.literalStep("}"))
}

func (e *Encoder) addAccountSteps(l Ledger) {
	head, _ := json.Marshal(struct { // cannot fail: numbers
		Queue  Account  `json:"queue"` // written even if zero, so that the following fields can begin with a comma
		Starts []Starts `json:"starts,omitempty"`
	}{l.Queue, l.Starts})
	e.steps = append(e.steps, e.literalStep(`,"ledger":`+string(head[:len(head)-1])),
		tableStep(e, `,"revoked":{`, '}', e.revoked, nil, func(seq uint64, r Revoked) { e.writeMember(strconv.FormatUint(seq, 10), r) }),
		objectStep(e, `,"tenants":{`, e.accounts, nil), e.literalStep("}"))
}

// undeletedStep returns the encoder step that writes the finished messages that are still in the stream. The [Remains]
// type stores them by sequence, but a snapshot lists them by subject, so the step first regroups a copy of them.
func (e *Encoder) undeletedStep(r *Remains) step {
	numbers, subjects := slices.Sorted(maps.Keys(r.chunks)), slices.Clone(r.subjects)
	chunks := make([][]undeletedEntry, len(numbers))
	for i, k := range numbers {
		chunks[i] = slices.Clone(r.chunks[k])
	}
	deltas, last, done := make([][]uint64, len(subjects)), make([]uint64, len(subjects)), 0
	var used []int
	for index, l := range subjects {
		if l.count > 0 {
			used = append(used, index)
		}
	}
	if len(used) <= maxSortedKeys {
		slices.SortFunc(used, func(a, b int) int { return cmp.Compare(subjects[a].name, subjects[b].name) })
	}
	write := e.deltasStep(subjects, used, deltas)
	return func() bool {
		if done == len(chunks) {
			return write()
		}
		slices.SortFunc(chunks[done], func(a, b undeletedEntry) int { return cmp.Compare(a.offset, b.offset) })
		for _, m := range chunks[done] {
			seq := numbers[done]*undeletedChunkSize + uint64(m.offset)
			deltas[m.subject] = append(deltas[m.subject], seq-last[m.subject])
			last[m.subject] = seq
		}
		e.effort += len(chunks[done])
		done++
		return true
	}
}

// deltasStep returns the encoder step that writes the finished messages of each subject, as differences between
// consecutive sequences. The indexes argument selects the subjects, and byIndex holds the differences for each of them.
// The step writes one message per call, because a single subject can have a million messages.
func (e *Encoder) deltasStep(subjects []subjectCount, indexes []int, byIndex [][]uint64) step {
	all, one := container{e: e, open: `,"remains":{`, end: '}'}, container{e: e, open: ":[", end: ']'}
	return func() bool {
		if len(indexes) == 0 {
			return all.close()
		}
		index := indexes[0]
		if !one.begun {
			all.beginElement()
			e.text = appendString(e.text, subjects[index].name)
		}
		one.writeNumber(byIndex[index][0])
		if byIndex[index] = byIndex[index][1:]; len(byIndex[index]) == 0 {
			one.close()
			indexes = indexes[1:]
		}
		return true
	}
}

// container writes a JSON array or object lazily, so that the field is omitted if it has no elements.
type container struct {
	e     *Encoder
	open  string
	end   byte
	begun bool
}

// beginElement writes the container's opening text before the first element, and a comma before each later one.
func (g *container) beginElement() {
	if g.begun {
		g.e.text = append(g.e.text, ',')
	} else {
		g.e.text = append(g.e.text, g.open...)
	}
	g.begun = true
}

func (g *container) writeNumber(n uint64) {
	g.beginElement()
	g.e.text = strconv.AppendUint(g.e.text, n, 10)
}

// close writes the closing bracket if the container has any elements. It always returns false, so that an encoder step
// can finish with "return g.close()".
func (g *container) close() (more bool) {
	if g.begun {
		g.e.text = append(g.e.text, g.end)
	}
	g.begun = false
	return false
}

// tableStep returns an encoder step that writes a map as a JSON array or object, one entry per call. The open and end
// arguments are the text before and after the entries. The omit callback, which can be nil, selects entries to skip.
func tableStep[K cmp.Ordered, V any](e *Encoder, open string, end byte, f *frozenMap[K, V], omit func(V) bool, write func(K, V)) step {
	g := container{e: e, open: open, end: end}
	return func() bool {
		if f.done() {
			return g.close()
		}
		if key, value, ok := f.next(); ok && (omit == nil || !omit(value)) {
			g.beginElement()
			write(key, value)
		} else {
			e.effort++
		}
		return true
	}
}

func objectStep[V any](e *Encoder, open string, f *frozenMap[string, V], omit func(V) bool) step {
	return tableStep(e, open, '}', f, omit, func(key string, value V) { e.writeMember(key, value) })
}

func (e *Encoder) literalStep(text string) step {
	return func() bool {
		e.text = append(e.text, text...)
		return false
	}
}

func (e *Encoder) writeMember(key string, v any) {
	e.text = append(appendString(e.text, key), ':')
	e.writeValue(v)
}

func (e *Encoder) writeValue(v any) {
	text, _ := json.Marshal(v) // cannot fail: numbers, strings and times of this era
	e.text = append(e.text, text...)
}

// writeOpenObject writes v as a JSON object without its closing brace, so that more fields can follow.
func (e *Encoder) writeOpenObject(v any) {
	e.writeValue(v)
	e.text = e.text[:len(e.text)-1]
}
