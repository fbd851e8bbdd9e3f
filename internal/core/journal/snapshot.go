package journal

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/internal/base/fastjson"
)

// snapshot is the JSON form of a [State]. The struct has no field for the JSON member "back", which lists the requeued
// jobs, because that large list is decoded separately.
type snapshot struct {
	Version  int                 `json:"v"`
	Floor    uint64              `json:"floor"`
	Finished []uint64            `json:"finished,omitempty"` // run lengths above the floor: missing, present, missing, …
	Out      []outBody           `json:"out,omitempty"`
	Remains  map[string][]uint64 `json:"remains,omitempty"` // by subject: the first sequence, then deltas
	Begins   map[string]uint64   `json:"begins,omitempty"`
	Fence    uint64              `json:"fence,omitempty"`
	Seen     Mark                `json:"seen"`
	Clean    *cleanBody          `json:"clean,omitempty"`
	By       []byBody            `json:"by,omitempty"`
	Plans    map[string]Named    `json:"plans,omitempty"`
	Newest   map[string]Newest   `json:"newest,omitempty"`
	Stale    []uint64            `json:"stale,omitempty"`
	Ledger   Ledger              `json:"ledger,omitzero"`
	IDs      IDs                 `json:"ids,omitzero"`
	Delayed  map[string]Delayed  `json:"delayed,omitempty"`
	Locks    map[uint64]string   `json:"locks,omitempty"`
	Progress map[uint64]string   `json:"progress,omitempty"`

	Charges map[uint64][]StepCharge `json:"charges,omitempty"`
	Sources Sources                 `json:"sources,omitzero"`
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
	Expires Instant `json:"expires,omitempty"`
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
	Expires Instant `json:"expires,omitempty"`
}

type byBody struct {
	Seq       uint64 `json:"seq"`
	By        string `json:"by"`
	Take      uint64 `json:"take"`
	Cancelled bool   `json:"cancelled,omitempty"`
}

// snapshotFinishers is the number of recently finished jobs whose final delivery a snapshot records. It is enough to
// answer the acks that apps repeat after a leader has failed.
const snapshotFinishers = 512

// maxFinished is the most finished messages above the oldest unfinished one that a valid snapshot can list. It bounds
// the memory that decoding a damaged snapshot can take.
const maxFinished = 1 << 34

// isPlausible guards against a damaged snapshot. It reports whether the snapshot's run-length encoding of the finished
// sequences is safe to expand: no sequence overflows, and the runs contain at most maxFinished finished sequences. The
// runs of unfinished sequences take no memory, so their length is not limited.
func isPlausible(floor uint64, runs []uint64) bool {
	at, finished := floor, uint64(0)
	for i, n := range runs {
		if n > math.MaxUint64-at {
			return false
		}
		at += n
		if i%2 == 1 {
			finished += n
		}
	}
	return finished <= maxFinished
}

// Split cuts an encoded snapshot into parts of at most size bytes, without splitting a UTF-8 character.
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

// smallFields returns the fields of a snapshot that are small enough to encode in one step.
func (s *State) smallFields() *snapshot {
	j := &snapshot{Version: Version, Floor: s.Finished.floor, Begins: s.Begins, Fence: s.Fence, Seen: s.Seen, Sources: s.Sources}
	j.Stale = slices.Sorted(maps.Keys(s.Stale))
	if c := &s.Cleaning; c.Kind == Clean {
		j.Clean = &cleanBody{c.Seq, c.Line, c.Seqs, c.Overwrite}
	}
	for _, f := range s.finishers.latest(snapshotFinishers) {
		j.By = append(j.By, byBody{f.seq, f.Boot, f.Take, f.cancelled})
	}
	return j
}

func outBodyOf(seq uint64, r Running) *outBody {
	return &outBody{seq, r.Line, r.Boot, r.Take, r.Attempt, r.Fence, r.Origin.Boot, r.Origin.Take, r.Terms, r.Past, r.Expires}
}

func backBodyOf(seq uint64, b Returned) *backBody {
	return &backBody{seq, b.Line, b.From.Boot, b.From.Take, b.Attempt, b.Until, b.Why, b.Final, b.Past, b.Expires}
}

// read decodes a snapshot from its parts into the receiver, except for the requeued jobs, which it puts into the given
// map. The list of those jobs can take tens of megabytes, so it is decoded as a stream, and the parts are never joined
// in memory.
func (j *snapshot) read(parts [][]byte, back map[uint64]Returned) error {
	readers := make([]io.Reader, len(parts))
	for i, part := range parts {
		readers[i] = bytes.NewReader(part)
	}
	d := fastjson.NewDecoder(io.MultiReader(readers...))
	return forEachElement(d, '{', func() error {
		token, err := d.ReadToken()
		if err != nil {
			return err
		}
		name := token.String()
		if name == "back" {
			var scratch backBody
			return forEachElement(d, '[', func() error { return scratch.readInto(d, back) })
		}
		value, err := d.ReadValue()
		if err != nil {
			return err
		}
		return fastjson.Unmarshal(fmt.Appendf(nil, "{%q:%s}", name, []byte(value)), j)
	})
}

func (b *backBody) readInto(d *jsontext.Decoder, back map[uint64]Returned) error {
	*b = backBody{}
	if err := fastjson.Decode(d, b); err != nil {
		return err
	}
	b.Line, b.From, b.Why = intern(b.Line), intern(b.From), intern(b.Why)
	back[b.Seq] = Returned{Line: b.Line, From: Delivery{b.From, b.Take}, Attempt: b.Attempt, Until: b.Until, Why: b.Why, Final: b.Final, Past: b.Past, Expires: b.Expires}
	return nil
}

// forEachElement consumes the next JSON object or array from the decoder, and calls the callback to decode each
// element. It returns an error if the value does not begin with the given delimiter.
func forEachElement(d *jsontext.Decoder, open jsontext.Kind, read func() error) error {
	if token, err := d.ReadToken(); token.Kind() != open {
		return cmp.Or(err, fmt.Errorf("%v is missing", open))
	}
	for next := d.PeekKind(); next != '}' && next != ']'; next = d.PeekKind() {
		if err := read(); err != nil {
			return err
		}
	}
	_, err := d.ReadToken()
	return err
}

// DecodeState parses the output of [State.Encode]. The error wraps [ErrVersion] if the snapshot has a newer format.
func DecodeState(data []byte) (*State, error) { return decodeState([][]byte{data}) }

// decodeState builds a State from the parts of a snapshot. It returns an error if the snapshot is damaged or has a
// newer format.
func decodeState(parts [][]byte) (*State, error) {
	var j snapshot
	s := NewState()
	if err := j.read(parts, s.Back); err != nil {
		return nil, fmt.Errorf("a snapshot in the queue's journal cannot be read: %w", err)
	}
	if j.Version > Version {
		return nil, fmt.Errorf("%w. This agent cannot read the new snapshot format (version %d): upgrade this agent", ErrVersion, j.Version)
	}
	if !isPlausible(j.Floor, j.Finished) {
		return nil, errors.New("a snapshot in the queue's journal is damaged: the snapshot lists more finished jobs than a stream can hold")
	}
	s.Finished, s.Fence, s.Seen = setOf(j.Floor, j.Finished), j.Fence, j.Seen
	for _, o := range j.Out {
		s.Out[o.Seq] = Running{Line: o.Line, Delivery: Delivery{o.To, o.Take}, Origin: Delivery{o.For, o.ForTake}, Attempt: o.Attempt, Fence: o.Fence, Terms: o.Terms, Past: o.Past, Expires: o.Expires}
	}
	for subject, seqs := range j.Remains { // order does not matter: the subjects are independent
		at := uint64(0)
		for _, d := range seqs {
			at += d
			s.Remains.add(at, subject, false)
		}
	}
	if c := j.Clean; c != nil {
		s.Cleaning = c.op()
	}
	s.Ledger = j.Ledger
	s.IDs = j.IDs
	s.Sources = j.Sources
	maps.Copy(s.Delayed, j.Delayed)
	for seq, value := range j.Progress { // order does not matter: the entries are independent
		s.setProgress(seq, value)
	}
	maps.Copy(s.Charges, j.Charges)
	maps.Copy(s.Begins, j.Begins)
	for seq, lock := range j.Locks { // order does not matter: the entries are independent
		if s.Back[seq].Final == "" { // in snapshots up to 0.7.0, a failed job keeps its lock
			s.Locks[seq] = intern(lock)
		}
	}
	s.measure()
	if j.Plans != nil {
		s.Plans = j.Plans
	}
	maps.Copy(s.Newest, j.Newest)
	for _, seq := range j.Stale {
		s.Stale[seq] = true
	}
	for _, b := range j.By {
		s.finishers.add(finisher{Delivery{b.By, b.Take}, b.Seq, b.Cancelled})
	}
	return s, nil
}
