package journal

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"
)

// snapshot is a State as JSON.
type snapshot struct {
	Version  int                 `json:"v"`
	Floor    uint64              `json:"floor"`
	Finished []uint64            `json:"finished,omitempty"` // distances above the floor: missing, there, missing, …
	Out      []outBody           `json:"out,omitempty"`
	Back     []backBody          `json:"back,omitempty"`
	Remains  map[string][]uint64 `json:"remains,omitempty"` // by line: the first sequence, then distances
	Begins   map[string]uint64   `json:"begins,omitempty"`
	Fence    uint64              `json:"fence,omitempty"`
	Seen     Mark                `json:"seen"`
	Clean    *cleanBody          `json:"clean,omitempty"`
	By       []byBody            `json:"by,omitempty"`
	Plans    map[string]Named    `json:"plans,omitempty"`
	Newest   map[string]Newest   `json:"newest,omitempty"`
	Stale    []uint64            `json:"stale,omitempty"`
	Ledger   Ledger              `json:"ledger,omitzero"`
}

type outBody struct {
	Seq     uint64 `json:"seq"`
	Line    string `json:"line"`
	To      string `json:"to"`
	Take    uint64 `json:"take"`
	Attempt int    `json:"attempt"`
	Fence   uint64 `json:"fence,omitempty"`
	For     string `json:"for,omitempty"`
	ForTake uint64 `json:"for_take,omitempty"`
	Terms
	Past
}

type backBody struct {
	Seq     uint64    `json:"seq"`
	Line    string    `json:"line"`
	From    string    `json:"from,omitempty"`
	Take    uint64    `json:"take,omitempty"`
	Attempt int       `json:"attempt"`
	Until   time.Time `json:"until,omitzero"`
	Why     string    `json:"why,omitempty"`
	Final   string    `json:"final,omitempty"`
	Past
}

type byBody struct {
	Seq       uint64 `json:"seq"`
	By        string `json:"by"`
	Take      uint64 `json:"take"`
	Cancelled bool   `json:"cancelled,omitempty"`
}

// latestFinishers is for how many finished messages a snapshot says which delivery finished them: enough for answers that were lost with
// a leader.
const latestFinishers = 512

// widest is how many sequences there can be between the oldest unfinished message and the newest finished one. It bounds the memory
// that a damaged state can take.
const widest = 1 << 34

// Split cuts an encoded state into parts of about this many bytes, between characters.
func Split(state []byte, size int) (parts [][]byte) {
	for len(state) > size {
		n := size
		for n > 1 && !utf8.RuneStart(state[n]) {
			n--
		}
		parts, state = append(parts, state[:n]), state[n:]
	}
	return append(parts, state)
}

// Encode returns the state as JSON.
func (s *State) Encode() []byte {
	j := snapshot{Version: Version, Floor: s.Finished.floor, Finished: s.Finished.runs(), Begins: s.Begins, Fence: s.Fence, Seen: s.Seen, Plans: s.Plans, Newest: map[string]Newest{}}
	j.Ledger = s.Ledger
	j.Stale = slices.Sorted(maps.Keys(s.Stale))
	for _, seq := range slices.Sorted(maps.Keys(s.Out)) {
		r := s.Out[seq]
		j.Out = append(j.Out, outBody{seq, r.Line, r.Boot, r.Take, r.Attempt, r.Fence, r.Origin.Boot, r.Origin.Take, r.Terms, r.Past})
	}
	for _, seq := range slices.Sorted(maps.Keys(s.Back)) {
		b := s.Back[seq]
		j.Back = append(j.Back, backBody{seq, b.Line, b.From.Boot, b.From.Take, b.Attempt, b.Until, b.Why, b.Final, b.Past})
	}
	if s.Remains.count > 0 {
		j.Remains = map[string][]uint64{}
		last := map[string]uint64{}
		for seq, m := range s.Remains.All() {
			j.Remains[m.Line] = append(j.Remains[m.Line], seq-last[m.Line])
			last[m.Line] = seq
		}
	}
	if c := &s.Cleaning; c.Kind == Clean {
		j.Clean = &cleanBody{c.Seq, c.Line, c.Seqs}
	}
	for _, seq := range s.byOrder[max(s.byHead, len(s.byOrder)-latestFinishers):] {
		if f, ok := s.by[seq]; ok {
			j.By = append(j.By, byBody{seq, f.Boot, f.Take, f.cancelled})
		}
	}
	for id, n := range s.Newest { // of what is finished, nothing is to be replaced
		if n.Seq == 0 || !s.Finished.Has(n.Seq) {
			j.Newest[id] = n
		}
	}
	data, _ := json.Marshal(&j) // cannot fail: numbers, strings and times of this era
	return data
}

// DecodeState is the inverse of [State.Encode].
func DecodeState(data []byte) (*State, error) {
	var j snapshot
	if err := json.Unmarshal(data, &j); err != nil {
		return nil, fmt.Errorf("journal: a state cannot be read: %w", err)
	}
	if j.Version > Version {
		return nil, fmt.Errorf("%w: a state has version %d", ErrVersion, j.Version)
	}
	total := uint64(0)
	for _, n := range j.Finished {
		if total += n; n > widest || total > widest {
			return nil, errors.New("journal: a state is damaged: what is finished spans more than a stream can hold")
		}
	}
	s := NewState()
	s.Finished, s.Fence, s.Seen = setOf(j.Floor, j.Finished), j.Fence, j.Seen
	for _, o := range j.Out {
		s.Out[o.Seq] = Running{Line: o.Line, Delivery: Delivery{o.To, o.Take}, Origin: Delivery{o.For, o.ForTake}, Attempt: o.Attempt, Fence: o.Fence, Terms: o.Terms, Past: o.Past}
	}
	for _, b := range j.Back {
		s.Back[b.Seq] = Returned{Line: b.Line, From: Delivery{b.From, b.Take}, Attempt: b.Attempt, Until: b.Until, Why: b.Why, Final: b.Final, Past: b.Past}
	}
	for line, seqs := range j.Remains { // each by itself
		at := uint64(0)
		for _, d := range seqs {
			at += d
			s.Remains.add(at, line, false)
		}
	}
	if c := j.Clean; c != nil {
		s.Cleaning = Op{Kind: Clean, Seq: c.Below, Line: c.Line, Seqs: c.Seqs}
	}
	s.Ledger = j.Ledger
	maps.Copy(s.Begins, j.Begins)
	if j.Plans != nil {
		s.Plans = j.Plans
	}
	maps.Copy(s.Newest, j.Newest)
	for _, seq := range j.Stale {
		s.Stale[seq] = true
	}
	for _, b := range j.By {
		s.remember(b.Seq, finisher{Delivery{b.By, b.Take}, b.Cancelled})
	}
	return s, nil
}
