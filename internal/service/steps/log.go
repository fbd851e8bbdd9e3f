package steps

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/records/stepstore"
)

// noteLocked remembers the name and time of a stored record for the job's history entry.
func (r *run) noteLocked(record api.Step) {
	if isDeadline(record) {
		return
	}
	if record.At.IsZero() { // this delivery has just stored it
		record.At = time.Now().UTC()
	}
	if r.logged == nil {
		r.logged = map[string]api.LoggedStep{}
	}
	r.logged[stepstore.IDOf(record)] = api.LoggedStep{
		Name: record.Name, At: record.At, Signal: record.Signal, TimedOut: record.Signal && string(record.Value) == timedOut,
	}
}

// LogOf returns the steps and signals that the delivery m has stored or read, or nil if there are none. It makes no
// request, so it knows nothing of a delivery that another agent process has made.
func (svc *Service) LogOf(m *broker.Message) *api.StepLog {
	value, used := svc.runs.Load(m)
	if !used {
		return nil
	}
	r := value.(*run)
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.logged) == 0 {
		return nil
	}
	steps := slices.SortedFunc(maps.Values(r.logged), func(a, b api.LoggedStep) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Name, b.Name)) })
	earlier := max(len(steps)-api.MaxLoggedSteps, 0)
	return &api.StepLog{Steps: slices.Clone(steps[earlier:]), Earlier: earlier}
}
