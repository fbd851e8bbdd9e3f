package journal

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/fairlead/fairlead/agent/api"
)

// StepCharge is the declared cost of a step that is not known to be stored. The journal keeps it so that any leader can
// recognize a repeated charge, and corrects the cost exactly once.
type StepCharge struct {
	Step     string   `json:"step,omitempty"`
	Cost     int64    `json:"cost,omitempty"`
	Forgiven int64    `json:"forgiven,omitempty"` // the part that the queue's budget has written off
	At       Instant  `json:"at,omitempty"`       // when it was charged; 0 while the job waits for the budget
	Run      Delivery `json:"run,omitzero"`
	Closed   bool     `json:"closed,omitempty"` // in an operation, this removes the step's charge
}

// ChargeOf returns the open charge for a step of job seq, and whether there is one.
func (s *State) ChargeOf(seq uint64, step string) (StepCharge, bool) {
	for _, charge := range s.Charges[seq] {
		if charge.Step == step {
			return charge, true
		}
	}
	return StepCharge{}, false
}

// applyCharge applies a [Charge] operation. It copies the job's list, which a snapshot may still be reading.
func (s *State) applyCharge(op *Op) {
	open := slices.DeleteFunc(slices.Clone(s.Charges[op.Seq]), func(c StepCharge) bool { return c.Step == op.Charge.Step })
	if !op.Charge.Closed {
		open = append(open[max(len(open)-api.MaxSteps, 0):], *op.Charge) // failed steps can have ever new names
	}
	if !s.Finished.Has(op.Seq) {
		s.setCharges(op.Seq, open)
	}
}

func (s *State) setCharges(seq uint64, open []StepCharge) {
	s.chargeBytes += chargesSize(open) - chargesSize(s.Charges[seq])
	if len(open) == 0 {
		delete(s.Charges, seq)
	} else {
		s.Charges[seq] = open
	}
}

// appendCharge appends a [Charge] operation as a JSON object, without the closing brace.
func appendCharge(b []byte, op *Op) []byte {
	charge, _ := json.Marshal(op.Charge) // cannot fail: strings and numbers
	return strconv.AppendUint(append(append(append(b, `{"charge":`...), charge...), `,"seq":`...), op.Seq, 10)
}
