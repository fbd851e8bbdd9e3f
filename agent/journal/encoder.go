package journal

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"
)

const (
	// sortedKeys is the largest table that a snapshot writes in order. Order only helps human readers, and sorting is one long step.
	sortedKeys = 8192
	// groupedAtOnce is how many chunks of the remains one step groups by line.
	groupedAtOnce = 32
)

// Encoder writes a state as it was at one moment, piece by piece, while the state goes on changing.
//
// It does not copy the two tables that grow with the work in hand. It lists their keys, and [State.Apply] gives it each entry before
// changing it.
type Encoder struct {
	state *State
	out   map[uint64]Running  // entries that have changed since, as they were
	back  map[uint64]Returned // the same
	steps []step
	text  []byte // encoded, and not yet returned
	tired bool   // the current piece has had its share of work that produces no text
}

// step does a small amount of work, and reports whether it has more.
type step func() (more bool)

// Snapshot begins to encode the state. One encoder can be open at a time, and no Cut may be applied while it is.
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

// Next returns the next piece, of at most size bytes, cut between characters. It may be empty. The last one closes the encoder.
func (e *Encoder) Next(size int) (piece []byte, last bool) {
	e.tired = false
	for len(e.text) <= size && len(e.steps) > 0 && !e.tired {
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

// preserve keeps the entries of a message that is about to change.
func (e *Encoder) preserve(seq uint64) {
	keepFirst(e.out, e.state.Out, seq)
	keepFirst(e.back, e.state.Back, seq)
}

func keepFirst[T any](kept, live map[uint64]T, seq uint64) {
	if _, have := kept[seq]; have {
		return
	}
	if entry, ok := live[seq]; ok {
		kept[seq] = entry
	}
}

func original[T any](kept, live map[uint64]T, seq uint64) T {
	if entry, ok := kept[seq]; ok {
		return entry
	}
	return live[seq]
}

func newEncoder(s *State) *Encoder {
	e := &Encoder{state: s, out: map[uint64]Running{}, back: map[uint64]Returned{}}
	e.open(s.smallFields())
	newest := maps.Clone(s.Newest)
	maps.DeleteFunc(newest, func(_ string, n Newest) bool {
		return n.Seq > 0 && s.Finished.Has(n.Seq) && !s.IDs.Withdrawn.Has(n.Seq)
	}) // nothing is left to replace
	e.steps = []step{
		list(e, `,"out":[`, ']', keysOf(s.Out), func(seq uint64) { e.value(outBodyOf(seq, original(e.out, s.Out, seq))) }),
		list(e, `,"back":[`, ']', keysOf(s.Back), func(seq uint64) { e.value(backBodyOf(seq, original(e.back, s.Back, seq))) }),
		e.remains(&s.Remains),
		object(e, `,"plans":{`, maps.Clone(s.Plans)),
		object(e, `,"newest":{`, newest),
	}
	if !s.Ledger.IsZero() {
		e.ledger(s.Ledger)
	}
	if ids := s.IDs.Clone(); !ids.IsZero() {
		e.ids(ids)
	}
	e.steps = append(e.steps, e.literal("}"))
	return e
}

func (e *Encoder) ids(ids IDs) {
	words := func(open string, bits Bits) step {
		return list(e, open, '}', keysOf(bits), func(word uint64) { e.text = fmt.Appendf(e.text, `"%d":%d`, word, bits[word]) })
	}
	e.steps = append(e.steps, e.literal(`,"ids":{"v":1`), words(`,"withdrawn":{`, ids.Withdrawn), words(`,"superseded":{`, ids.Superseded), e.literal("}"))
}

func (e *Encoder) ledger(l Ledger) {
	tenants := maps.Clone(l.Tenants)
	l.Tenants = nil
	text, _ := json.Marshal(l) // cannot fail: numbers and strings
	name := `,"tenants":{`
	if l.IsZero() {
		name = name[1:]
	}
	e.steps = append(e.steps, e.literal(`,"ledger":`+string(text[:len(text)-1])), object(e, name, tenants), e.literal("}"))
}

// remains writes the finished messages that are still stored. They are kept by sequence and written by line, so it regroups a copy first.
func (e *Encoder) remains(r *Remains) step {
	numbers, lines := slices.Sorted(maps.Keys(r.chunks)), slices.Clone(r.lines)
	chunks := make([][]remain, len(numbers))
	for i, k := range numbers {
		chunks[i] = slices.Clone(r.chunks[k])
	}
	distances, last, done := make([][]uint64, len(lines)), make([]uint64, len(lines)), 0
	var used []int
	for place, l := range lines {
		if l.count > 0 {
			used = append(used, place)
		}
	}
	if len(used) <= sortedKeys {
		slices.SortFunc(used, func(a, b int) int { return cmp.Compare(lines[a].name, lines[b].name) })
	}
	write := list(e, `,"remains":{`, '}', used, func(place int) { e.member(lines[place].name, distances[place]) })
	return func() bool {
		if done == len(chunks) {
			return write()
		}
		slices.SortFunc(chunks[done], func(a, b remain) int { return cmp.Compare(a.off, b.off) })
		for _, m := range chunks[done] {
			seq := numbers[done]*remainBits + uint64(m.off)
			distances[m.line] = append(distances[m.line], seq-last[m.line])
			last[m.line] = seq
		}
		done++
		e.tired = done%groupedAtOnce == 0
		return true
	}
}

// list writes one element in each step, and nothing at all when there is none.
func list[K any](e *Encoder, open string, end byte, keys []K, write func(K)) step {
	return func() bool {
		if len(keys) == 0 {
			return false
		}
		e.text = append(e.text, open...)
		write(keys[0])
		open, keys = ",", keys[1:]
		if len(keys) == 0 {
			e.text = append(e.text, end)
		}
		return true
	}
}

func object[V any](e *Encoder, open string, all map[string]V) step {
	return list(e, open, '}', keysOf(all), func(key string) { e.member(key, all[key]) })
}

func keysOf[K cmp.Ordered, V any](all map[K]V) []K {
	keys := slices.AppendSeq(make([]K, 0, len(all)), maps.Keys(all))
	if len(keys) <= sortedKeys {
		slices.Sort(keys)
	}
	return keys
}

func (e *Encoder) literal(text string) step {
	return func() bool {
		e.text = append(e.text, text...)
		return false
	}
}

func (e *Encoder) member(key string, v any) {
	e.text = append(appendString(e.text, key), ':')
	e.value(v)
}

func (e *Encoder) value(v any) {
	text, _ := json.Marshal(v) // cannot fail: numbers, strings and times of this era
	e.text = append(e.text, text...)
}

// open writes an object without its closing brace.
func (e *Encoder) open(v any) {
	e.value(v)
	e.text = e.text[:len(e.text)-1]
}
