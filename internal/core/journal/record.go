package journal

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/internal/base/fastjson"
)

// Version is the format version of the snapshots and records that this package writes. A record with required
// [Features] has a higher version.
const Version = 1

// ErrVersion means that a newer version of Fairlead wrote a record that this version cannot read. An agent that cannot
// read the journal must not lead.
var ErrVersion = errors.New("an agent with a newer version of Fairlead has written the queue's journal")

// Writing identifies one write of a journal record, and stays the same if the write is sent twice. The By field is the
// id of the writing agent's process. The N field numbers that leader's writes, and starts again at 1 after each
// election.
type Writing struct {
	By string
	N  uint64
}

// Record is one message of the journal.
type Record struct {
	Writing
	Term  int64  // the leader's term, which never decreases
	Agent string // the leader's name, for human readers; set only with Lead
	Lead  bool   // this record begins a term
	// From is the journal sequence at which recovery begins: the first part of the last complete snapshot. 0 means the
	// oldest record.
	From uint64
	Seen Mark
	Ops  []Op
	Part *Part
	// Stream is the stream that the journal describes. It is nil if Lead is set, and in the records of early versions.
	Stream   *Stream
	Features Features
	Sharing  Sharing // not set if Lead is
}

// Part is one piece of a snapshot. Each piece is stored in a separate record.
type Part struct {
	Number, Of int    // Number counts from 1. Of equals Number in the last part, and is greater in all others.
	First      uint64 // the journal sequence of part 1; 0 in part 1 itself
	Data       []byte // a piece of the output of State.Encode
}

// reserveBytes is the space that a new journal reserves for its first leader. The reserve has to cover an overshoot:
// JetStream accepts any message that begins below its limit, so a full store exceeds the limit by part of a message.
const reserveBytes = 128 << 10

// Reserve returns the first record of a new journal, which contains only padding to reserve space. If the NATS store is
// full, an agent that wants to become the leader deletes this record to make room for its own first record.
func Reserve() []byte {
	return append((&Record{}).Encode(nil), bytes.Repeat([]byte{' '}, reserveBytes)...)
}

// Beginning returns the second record of a new journal, which follows the padding from [Reserve]. The record tells a
// recovering leader that no earlier record is needed. seq is the sequence at which the record itself is stored.
func Beginning(seq uint64) []byte { return (&Record{From: seq}).Encode(nil) }

// Encode appends the record to b as JSON, and returns the extended slice.
func (r *Record) Encode(b []byte) []byte {
	b = append(b, `{"v":`...)
	b = strconv.AppendInt(b, r.Features.version(), 10)
	b = append(b, `,"term":`...)
	b = strconv.AppendInt(b, r.Term, 10)
	b = appendString(append(b, `,"by":`...), r.By)
	b = appendNumber(b, "n", r.N)
	if r.Lead {
		b = appendString(append(b, `,"lead":`...), r.Agent)
	}
	if r.From > 0 {
		b = appendNumber(b, "from", r.From)
	}
	if r.Seen.Seq > 0 {
		b = append(b, `,"seen":{"seq":`...)
		b = strconv.AppendUint(b, r.Seen.Seq, 10)
		b = append(b, `,"at":`...)
		b = append(appendTime(b, r.Seen.At), '}')
	}
	b = r.Features.append(b)
	b = r.Sharing.appendTo(appendStream(b, r.Stream))
	if len(r.Ops) > 0 {
		b = append(appendOps(append(b, `,"ops":[`...), r.Ops), ']')
	}
	if p := r.Part; p != nil {
		b = append(b, `,"state":{"part":`...)
		b = strconv.AppendInt(b, int64(p.Number), 10)
		b = append(b, `,"of":`...)
		b = strconv.AppendInt(b, int64(p.Of), 10)
		if p.First > 0 {
			b = appendNumber(b, "first", p.First)
		}
		b = append(appendString(append(b, `,"data":`...), string(p.Data)), '}')
	}
	return append(b, '}')
}

// appendOps appends ops as comma-separated JSON objects. Consecutive operations of one kind share an object if their
// common fields are equal; see canGroupWith.
func appendOps(b []byte, ops []Op) []byte {
	for i := 0; i < len(ops); {
		if i > 0 {
			b = append(b, ',')
		}
		n := i + 1
		for n < len(ops) && ops[i].canGroupWith(&ops[n]) {
			n++
		}
		b = appendGroup(b, ops[i:n])
		i = n
	}
	return b
}

// canGroupWith reports whether two operations can be encoded in the same JSON object. Only [Out] and [Done] operations
// are grouped.
func (op *Op) canGroupWith(o *Op) bool {
	switch {
	case op.Kind != o.Kind:
		return false
	case op.Kind == Out:
		return op.Delivery == o.Delivery && op.Fence == o.Fence && op.Origin == o.Origin && op.Terms == o.Terms
	case op.Kind == Done:
		return op.Why == o.Why && op.Bare == o.Bare && (op.Why == Acked || op.Line == o.Line)
	}
	return false
}

// appendGroup appends one JSON object that encodes all the given operations. If there are several, Op.canGroupWith must
// allow them to share an object.
func appendGroup(b []byte, ops []Op) []byte {
	op := &ops[0]
	switch op.Kind {
	case Charge:
		b = appendCharge(b, op)
	case Out:
		b = appendSeqs(append(b, `{"out":[`...), ops)
		b = appendLocks(appendExpiries(appendSubjects(b, ops), ops), ops)
		b = appendString(append(b, `,"to":`...), op.Boot)
		b = appendNumber(b, "take", op.Take)
		if op.Fence > 0 {
			b = appendNumber(b, "fence", op.Fence)
		}
		if op.Origin.Boot != "" {
			b = appendNumber(appendString(append(b, `,"for":`...), op.Origin.Boot), "for_take", op.Origin.Take)
		}
	case Done:
		if op.Why == Acked {
			b = appendSeqs(append(b, `{"acked":[`...), ops)
			if op.Bare {
				b = append(b, `,"bare":true`...)
			}
			break
		}
		b = appendSeqs(append(b, `{"done":[`...), ops)
		b = appendString(append(b, `,"why":`...), op.Why)
		b = appendString(append(b, `,"line":`...), op.Line)
	case Back:
		b = strconv.AppendUint(append(b, `{"back":`...), op.Seq, 10)
		b = appendString(append(b, `,"line":`...), op.Line)
		b = appendNumber(b, "attempt", uint64(op.Attempt))
		if !op.Until.IsZero() {
			b = appendTime(append(b, `,"until":`...), op.Until)
		}
		if op.Why != "" {
			b = appendString(append(b, `,"why":`...), op.Why)
		}
		if op.Final != "" {
			b = appendString(append(b, `,"final":`...), op.Final)
		}
		b = appendLocks(appendAt(b, op), ops)
	case Fence:
		b = strconv.AppendUint(append(b, `{"fence":`...), op.Fence, 10)
	case Cut:
		b = strconv.AppendUint(append(b, `{"cut":`...), op.Seq, 10)
	case Clean:
		b = strconv.AppendUint(append(b, `{"clean":{"below":`...), op.Seq, 10)
		b = appendString(append(b, `,"line":`...), op.Line)
		b = append(b, `,"seqs":[`...)
		for i, seq := range op.Seqs {
			if i > 0 {
				b = append(b, ',')
			}
			b = strconv.AppendUint(b, seq, 10)
		}
		b = append(b, ']')
		if op.Overwrite {
			b = append(b, `,"overwrite":true`...)
		}
		b = append(b, '}')
	case Plan:
		b = appendString(append(b, `{"plan":`...), op.Why)
		b = appendString(append(b, `,"key":`...), op.Line)
		b = appendAt(appendNumber(b, "seq", op.Seq), op)
	case Replace:
		newest, _ := json.Marshal(op.Newest) // cannot fail: numbers, strings and a time
		b = append(append(b, `{"newest":`...), newest...)
		b = appendString(append(b, `,"id":`...), op.Line)
	case Delay:
		b = appendDelay(b, op)
	case Source, Scanned:
		b = appendSource(b, op)
	case ReserveID:
		b = appendString(append(b, `{"reserve":`...), op.Line)
		b = appendAt(appendString(append(b, `,"why":`...), op.Why), op)
	case Stale:
		b = strconv.AppendUint(append(b, `{"stale":`...), op.Seq, 10)
	case Begin:
		b = strconv.AppendUint(append(b, `{"begin":`...), op.Seq, 10)
		b = appendString(append(b, `,"line":`...), op.Line)
	}
	return append(appendIsolation(b, op), '}')
}

func appendSeqs(b []byte, ops []Op) []byte {
	for i := range ops {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendUint(b, ops[i].Seq, 10)
	}
	return append(b, ']')
}

// appendSubjects appends the subjects of the Out operations in ops. It also appends their attempt numbers, unless all
// are first attempts.
func appendSubjects(b []byte, ops []Op) []byte {
	b = append(b, `,"lines":[`...)
	first := true
	for i := range ops {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendString(b, ops[i].Line)
		first = first && ops[i].Attempt == 1
	}
	b = append(b, ']')
	if first {
		return b
	}
	b = append(b, `,"attempts":[`...)
	for i := range ops {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(b, int64(ops[i].Attempt), 10)
	}
	return append(b, ']')
}

// appendExpiries appends the expiry times of the Out operations in ops. It appends nothing if none of the jobs expires.
func appendExpiries(b []byte, ops []Op) []byte {
	some := false
	for i := range ops {
		some = some || ops[i].At != 0
	}
	if !some {
		return b
	}
	b = append(b, `,"expire":[`...)
	for i := range ops {
		b = append(strconv.AppendInt(b, int64(ops[i].At), 10), ',')
	}
	b[len(b)-1] = ']'
	return b
}

func appendAt(b []byte, op *Op) []byte {
	if op.At == 0 {
		return b
	}
	return strconv.AppendInt(append(b, `,"at":`...), int64(op.At), 10)
}

func appendNumber(b []byte, name string, n uint64) []byte {
	b = append(append(append(b, `,"`...), name...), `":`...)
	return strconv.AppendUint(b, n, 10)
}

func appendTime(b []byte, t time.Time) []byte {
	b = append(b, '"')
	return append(t.UTC().AppendFormat(b, time.RFC3339Nano), '"')
}

// appendString appends s as a JSON string. It has a fast path for strings that need no escapes, which nearly all are.
func appendString(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c == '"' || c == '\\' || c >= utf8.RuneSelf {
			text, _ := json.Marshal(s) // cannot fail: a string
			return append(b, text...)
		}
	}
	return append(append(append(b, '"'), s...), '"')
}

// group is the JSON form of one element of a record's "ops" array. It holds one operation, or several of the same kind.
type group struct {
	Out      []uint64   `json:"out"`
	Lines    []string   `json:"lines"`
	Locks    []string   `json:"locks"`
	Attempts []int      `json:"attempts"`
	To       string     `json:"to"`
	Take     uint64     `json:"take"`
	Fence    uint64     `json:"fence"`
	For      string     `json:"for"`
	ForTake  uint64     `json:"for_take"`
	Acked    []uint64   `json:"acked"`
	Bare     bool       `json:"bare"`
	Done     []uint64   `json:"done"`
	Why      string     `json:"why"`
	Line     string     `json:"line"`
	Back     uint64     `json:"back"`
	Attempt  int        `json:"attempt"`
	Until    time.Time  `json:"until"`
	Final    string     `json:"final"`
	Cut      uint64     `json:"cut"`
	Clean    *cleanBody `json:"clean"`
	Plan     string     `json:"plan"`
	Key      string     `json:"key"`
	Seq      uint64     `json:"seq"`
	Newest   *Newest    `json:"newest"`
	ID       string     `json:"id"`
	Stale    uint64     `json:"stale"`
	Begin    uint64     `json:"begin"`
	Use      *Usage     `json:"use"`
	Revoke   uint64     `json:"revoke"`
	Release  uint64     `json:"release"`
	Expire   []Instant  `json:"expire"`
	At       Instant    `json:"at"`
	Delayed  string     `json:"delayed"`
	Is       *Delayed   `json:"is"`
	Reserve  string     `json:"reserve"`
	Progress string     `json:"progress"`

	Charge   *StepCharge     `json:"charge"`
	Source   string          `json:"source"`
	Position *SourcePosition `json:"position"`
	Scanned  *uint64         `json:"scanned"`
	Terms
	Past
}

type cleanBody struct {
	Below uint64   `json:"below"`
	Line  string   `json:"line"`
	Seqs  []uint64 `json:"seqs"`

	Overwrite bool `json:"overwrite,omitempty"`
}

func (c *cleanBody) op() Op {
	return Op{Kind: Clean, Seq: c.Below, Line: c.Line, Seqs: c.Seqs, Overwrite: c.Overwrite}
}

// Decode reads a record. Errors wrap [ErrVersion] when a newer version wrote it.
func Decode(data []byte) (*Record, error) {
	var j struct {
		V     int     `json:"v"`
		Term  int64   `json:"term"`
		By    string  `json:"by"`
		N     uint64  `json:"n"`
		Lead  *string `json:"lead"`
		From  uint64  `json:"from"`
		Seen  Mark    `json:"seen"`
		Ops   opList  `json:"ops"`
		State *struct {
			Part  int    `json:"part"`
			Of    int    `json:"of"`
			First uint64 `json:"first"`
			Data  string `json:"data"`
		} `json:"state"`
		Stream   *Stream  `json:"stream"`
		Features []string `json:"features"`
		Sharing  Sharing  `json:"sharing"`
	}
	j.Ops = slices.Grow(j.Ops, bytes.Count(data, []byte(`{"back":`)))
	if err := fastjson.Unmarshal(data, &j); err != nil {
		return nil, fmt.Errorf("an entry in the queue's journal cannot be read: %w", err)
	}
	features, err := readFeatures(j.V, j.Features)
	if err != nil {
		return nil, err
	}
	r := &Record{Writing: Writing{j.By, j.N}, Term: j.Term, From: j.From, Seen: j.Seen, Ops: j.Ops, Stream: j.Stream, Features: features, Sharing: j.Sharing}
	if j.Lead != nil {
		r.Lead, r.Agent = true, *j.Lead
	}
	if s := j.State; s != nil {
		r.Part = &Part{s.Part, s.Of, s.First, []byte(s.Data)}
	}
	return r, nil
}

// opList decodes a record's "ops" array with little garbage. Groups and operations are large, and a new leader may have
// to decode millions.
type opList []Op

// UnmarshalJSONFrom decodes the array, one element at a time.
func (l *opList) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	if d.PeekKind() == 'n' {
		return d.SkipValue()
	}
	var g group
	return forEachElement(d, '[', func() error {
		g = group{}
		err := fastjson.Decode(d, &g)
		*l = g.appendTo(slices.Grow(*l, len(g.Out)+len(g.Acked)+len(g.Done)))
		return err
	})
}

// appendTo converts the group to operations, appends them to list, and returns the result. A group of an unknown kind
// adds nothing.
func (g *group) appendTo(list []Op) []Op {
	switch {
	case g.Out != nil:
		for i, seq := range g.Out {
			op := Op{Kind: Out, Seq: seq, Delivery: Delivery{g.To, g.Take}, Origin: Delivery{g.For, g.ForTake}, Attempt: 1, Fence: g.Fence, Terms: g.Terms}
			op.Lock = g.lockAt(i)
			if i < len(g.Lines) {
				op.Line = g.Lines[i]
			}
			if i < len(g.Attempts) {
				op.Attempt = g.Attempts[i]
			}
			if i < len(g.Expire) {
				op.At = g.Expire[i]
			}
			list = append(list, op)
		}
	case g.Acked != nil:
		for _, seq := range g.Acked {
			list = append(list, Op{Kind: Done, Seq: seq, Why: Acked, Bare: g.Bare})
		}
	case g.Done != nil:
		for _, seq := range g.Done {
			list = append(list, Op{Kind: Done, Seq: seq, Why: g.Why, Line: g.Line})
		}
	case g.Back > 0:
		list = append(list, Op{
			Kind: Back, Seq: g.Back, Line: g.Line, Attempt: g.Attempt, Until: g.Until, Why: g.Why, Final: g.Final, Past: g.Past, At: g.At,
			Lock: g.lockAt(0), Progress: g.Progress,
		})
	default:
		return g.appendSingle(list)
	}
	return list
}

// appendSingle is the part of appendTo for all operations but Out, Done and Back.
func (g *group) appendSingle(list []Op) []Op {
	switch {
	case g.Charge != nil:
		list = append(list, Op{Kind: Charge, Seq: g.Seq, Charge: g.Charge})
	case g.Clean != nil:
		list = append(list, g.Clean.op())
	case g.Cut > 0:
		list = append(list, Op{Kind: Cut, Seq: g.Cut})
	case g.Fence > 0:
		list = append(list, Op{Kind: Fence, Fence: g.Fence})
	case g.Plan != "":
		list = append(list, Op{Kind: Plan, Seq: g.Seq, Line: g.Key, Why: g.Plan, At: g.At})
	case g.Delayed != "":
		list = append(list, Op{Kind: Delay, Line: g.Delayed, Delayed: g.Is})
	case g.Newest != nil:
		list = append(list, Op{Kind: Replace, Line: g.ID, Newest: g.Newest})
	case g.Reserve != "":
		list = append(list, Op{Kind: ReserveID, Line: g.Reserve, Why: g.Why, At: g.At})
	case g.Source != "":
		list = append(list, Op{Kind: Source, Line: g.Source, Position: g.Position})
	case g.Scanned != nil:
		list = append(list, Op{Kind: Scanned, Seq: *g.Scanned})
	case g.Use != nil:
		list = append(list, Op{Kind: Use, Line: g.Key, Usage: g.Use})
	case g.Revoke > 0:
		list = append(list, Op{Kind: Revoke, Seq: g.Revoke})
	case g.Release > 0:
		list = append(list, Op{Kind: Release, Seq: g.Release})
	case g.Stale > 0:
		list = append(list, Op{Kind: Stale, Seq: g.Stale})
	case g.Begin > 0:
		list = append(list, Op{Kind: Begin, Seq: g.Begin, Line: g.Line})
	}
	return list
}
