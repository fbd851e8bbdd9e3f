package world

import (
	"bytes"
	"encoding/base64"
	"encoding/json"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
)

// extras holds the fields of requests to a queue's leader, and of its answers, that do not fit into their fixed binary
// encoding. These fields are sent in the JSON section of the packet. The common cases,
// a plain ack and a job's first attempt, need no extras.
type extras struct {
	Accepts queue.Accepts `json:"x_accepts,omitempty"`
	Settle  []settleExtra `json:"x_settle,omitempty"`
	Taken   []takenExtra  `json:"x_taken,omitempty"`
}

// settleExtra holds the fields of one settlement that do not fit into its binary encoding. A settlement reports how a
// delivery ended, for example with an ack or a timeout. Row is the settlement's index in the request.
type settleExtra struct {
	Row            uint          `json:"row"`
	Result         queue.Result  `json:"result,omitempty"` // the real result, if the row holds a substitute
	WholeKey       bool          `json:"key,omitempty"`
	WholeQueue     bool          `json:"queue,omitempty"`
	Cost           *int64        `json:"cost,omitempty"`
	Crashed        bool          `json:"crashed,omitempty"`
	Witness        queue.Witness `json:"witness,omitempty"`
	Stop           queue.Stop    `json:"stop,omitempty"`
	Failed         bool          `json:"failed,omitempty"`
	PublishedRetry bool          `json:"published_retry,omitempty"`
	WasRetry       bool          `json:"was_retry,omitempty"`
	Output         base64Text    `json:"output,omitempty"`
	OutputDropped  bool          `json:"dropped,omitempty"`
	StepLog        *api.StepLog  `json:"step_log,omitempty"`

	Pause    journal.Pause `json:"pause,omitempty"`
	Room     journal.Room  `json:"room,omitempty"`
	NoWork   bool          `json:"no_work,omitempty"`
	Progress base64Text    `json:"progress,omitempty"`
	// NoCost says to ignore Cost. An agent of 1.4.0 sends it for a pause without a reported cost.
	NoCost bool `json:"no_cost,omitempty"`
}

// base64Text travels as base64, so that its size is predictable and no content can make the request unreadable. Unlike a
// slice, it can be compared.
type base64Text string

// MarshalText encodes t as base64.
func (t base64Text) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, []byte(t)), nil
}

// UnmarshalText decodes base64.
func (t *base64Text) UnmarshalText(text []byte) error {
	plain, err := base64.StdEncoding.AppendDecode(nil, text)
	*t = base64Text(plain)
	return err
}

// takenExtra holds the fields of one delivered job that do not fit into its binary encoding. Row is the job's index in
// the leader's answer.
type takenExtra struct {
	Row       uint              `json:"row"`
	Snoozes   int               `json:"snoozes,omitempty"`
	Excused   int               `json:"excused,omitempty"`
	Losses    int               `json:"losses,omitempty"`
	Isolation journal.Isolation `json:"isolation,omitempty"`
}

// compatibleResult maps the result of a job's attempt, such as a snooze, to the result that the binary section holds. The
// real result then travels in the extras, with the fields that only it has.
func compatibleResult(r queue.Result) queue.Result {
	if r == queue.Snooze || r == queue.TimedOut {
		return queue.Nack
	}
	return r
}

// requestJSON encodes the JSON section of a request to a queue's leader. It includes the fields that do not fit into
// the request's binary section.
func requestJSON(r *leader.Request) []byte {
	var x extras
	if r.Take != nil {
		x.Accepts = r.Take.Accepts
	}
	for i := range r.Settle {
		s := &r.Settle[i]
		e := settleExtra{WholeKey: s.WholeKey, WholeQueue: s.WholeQueue, Cost: s.Cost, Output: base64Text(s.Output), OutputDropped: s.OutputDropped}
		e.Crashed, e.Witness, e.Stop, e.Failed = s.Crashed, s.Witness, s.Stop, s.Failed
		e.Pause, e.NoWork, e.Progress = s.Pause, s.NoWork, base64Text(s.Progress)
		e.Room, e.StepLog, e.PublishedRetry, e.WasRetry = s.Room, s.StepLog, s.PublishedRetry, s.WasRetry
		if compatibleResult(s.Result) != s.Result {
			e.Result = s.Result
		}
		if e != (settleExtra{}) {
			e.Row = uint(i)
			x.Settle = append(x.Settle, e)
		}
	}
	text, _ := json.Marshal(struct { // cannot fail: numbers, strings and times
		*leader.Request
		extras
	}{r, x})
	return text
}

// answerJSON encodes the JSON section of an answer from a queue's leader. It includes the fields that do not fit into
// the answer's binary section.
func answerJSON(a *leader.Answer) []byte {
	var x extras
	for i := range a.Taken {
		t := &a.Taken[i]
		if e := (takenExtra{Snoozes: t.Snoozes, Excused: t.Excused, Losses: t.Losses, Isolation: t.Isolation}); e != (takenExtra{}) {
			e.Row = uint(i)
			x.Taken = append(x.Taken, e)
		}
	}
	text, _ := json.Marshal(struct { // cannot fail: numbers, strings and times
		*leader.Answer
		extras
	}{a, x})
	return text
}

// readExtras completes a request or an answer whose binary section is already decoded. It decodes the additional fields
// from the JSON text, and copies them into the given body.
func readExtras(text []byte, body any) error {
	if !bytes.Contains(text, []byte(`"x_`)) {
		return nil
	}
	var x extras
	if err := json.Unmarshal(text, &x); err != nil {
		return err
	}
	switch said := body.(type) {
	case *leader.Request:
		return x.completeRequest(said)
	case *leader.Answer:
		return x.completeAnswer(said)
	}
	return nil
}

func (x *extras) completeRequest(r *leader.Request) error {
	if r.Take != nil {
		r.Take.Accepts = x.Accepts
	}
	for _, e := range x.Settle {
		if e.Row >= uint(len(r.Settle)) {
			return errPacket
		}
		s := &r.Settle[e.Row]
		s.WholeKey, s.Cost, s.Crashed, s.Witness, s.Stop = e.WholeKey, e.Cost, e.Crashed, e.Witness, e.Stop
		s.WholeQueue, s.Failed = e.WholeQueue, e.Failed
		s.Pause, s.NoWork, s.Progress = e.Pause, e.NoWork, api.JSON(e.Progress)
		s.Room, s.StepLog, s.PublishedRetry, s.WasRetry = e.Room, e.StepLog, e.PublishedRetry, e.WasRetry
		if e.NoCost {
			s.Cost = nil
		}
		s.Output, s.OutputDropped = api.JSON(e.Output), e.OutputDropped
		if e.Result != "" {
			s.Result = e.Result
		}
	}
	return nil
}

func (x *extras) completeAnswer(a *leader.Answer) error {
	for _, e := range x.Taken {
		if e.Row >= uint(len(a.Taken)) {
			return errPacket
		}
		t := &a.Taken[e.Row]
		t.Snoozes, t.Excused, t.Losses, t.Isolation = e.Snoozes, e.Excused, e.Losses, e.Isolation
	}
	return nil
}
