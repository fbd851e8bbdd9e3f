package clienttest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// rerun publishes a copy of a done job whose payload is within [Agent.KeptPayload]. It knows nothing of frameworks.
func (q *queue) rerun(w http.ResponseWriter, r *http.Request, _ []string) (_ any, fault *api.Error) {
	var in api.RerunRequest
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		return nil, badRequest(err)
	}
	if (in.ID == "") == (in.Seq == 0) {
		return nil, badRequest(errors.New("the request must name one job: send an id and its key, or a seq"))
	}
	var original Message
	q.agent.update(func() { original, fault = q.rerunnableLocked(in) })
	if fault != nil {
		return nil, fault
	}
	again := &Message{Weight: original.Weight, dedup: api.DedupNone, history: history{timeout: original.timeout}, Delivery: api.Delivery{
		Priority: original.Priority, Key: original.Key, ID: original.ID, Kind: original.Kind, Lock: original.Lock, LockLimit: original.LockLimit,
		Cost: original.Cost, Content: original.Content,
	}}
	again.Headers = maps.Clone(original.Headers)
	if original.dedup == api.DedupUnfinished {
		again.dedup = api.DedupUnfinished
	}
	seq, _, duplicate := q.store(again)
	if duplicate {
		return nil, notRerunnable(original.Seq, "an unfinished job has its id")
	}
	w.WriteHeader(http.StatusCreated)
	return api.Rerun{Queue: q.name(), Of: original.Seq, Seq: seq}, nil
}

// rerunnableLocked returns the job that a request selects, or the reason why it cannot run again.
func (q *queue) rerunnableLocked(in api.RerunRequest) (Message, *api.Error) {
	var found *Message
	for _, m := range slices.Backward(q.messages) {
		switch {
		case m.erased || m.Seq != in.Seq && (in.ID == "" || m.ID != in.ID || m.Key != *cmp.Or(in.Key, &m.Key)):
		case found != nil && found.Key != m.Key:
			return Message{}, &api.Error{Code: api.CodeAmbiguousID, Message: "several tenants have a job with this id: give the tenant's key"}
		case found == nil || !found.finished && m.finished:
			found = m
		}
	}
	switch {
	case found == nil:
		return Message{}, &api.Error{Code: api.CodeUnknownJob, Message: "there is no such job"}
	case !found.finished:
		return Message{}, notRerunnable(found.Seq, "it has not ended")
	case found.outcome == api.JobDead:
		return Message{}, notRerunnable(found.Seq, "it is dead, and not done: use fairlead dead retry")
	case q.agent.whyNoPayload(found) != "":
		return Message{}, notRerunnable(found.Seq, q.agent.whyNoPayload(found))
	}
	return *found, nil
}

func notRerunnable(seq uint64, why string) *api.Error {
	return &api.Error{Code: api.CodeNotRerunnable, Message: fmt.Sprintf("job %d cannot run again, because %s", seq, why)}
}
