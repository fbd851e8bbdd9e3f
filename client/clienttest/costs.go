package clienttest

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// Charge is what one run of a step has cost.
type Charge struct {
	Token string // the delivery that ran the step
	Seq   uint64
	Key   string
	Step  string
	Cost  int64 // the actual cost once the step is stored, and otherwise the declared one
}

// Charges returns the runs of steps with a cost, in the order in which they began.
func (a *Agent) Charges() []Charge {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.charges)
}

func (a *Agent) chargeStep(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	cost, fault := readStepCost(r)
	if fault != nil {
		return nil, fault
	}
	return api.Charged{Charged: true}, a.updateRunning(names[0], func(m *Message) *api.Error {
		a.recordChargeLocked(m, names[1], *cost)
		return nil
	})
}

// recordChargeLocked records or corrects the cost of a step in the running delivery of m.
func (a *Agent) recordChargeLocked(m *Message, step string, cost int64) {
	if i := slices.IndexFunc(a.charges, func(c Charge) bool { return c.Token == m.Token && c.Step == step }); i >= 0 {
		a.charges[i].Cost = cost
		return
	}
	a.charges = append(a.charges, Charge{Token: m.Token, Seq: m.Seq, Key: m.Key, Step: step, Cost: cost})
}

func readStepCost(r *http.Request) (*int64, *api.Error) {
	text := r.URL.Query().Get("cost")
	cost, err := parse.Int(text)
	if err != nil || cost < 0 || cost > api.MaxCost {
		return nil, badRequest(fmt.Errorf("the cost %q is not valid: use a whole number from 0 to %d", text, api.MaxCost))
	}
	return &cost, nil
}
