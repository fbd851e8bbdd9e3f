package clienttest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// rerun publishes a copy of a done job whose payload is within [Agent.KeptPayload]. It knows nothing of frameworks.
func (q *queue) rerun(w http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	var in api.RerunRequest
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		return nil, badRequest(err)
	}
	if (in.ID == "") == (in.Seq == 0) {
		return nil, badRequest(errors.New("the request must name one job: send an id and its key, or a seq"))
	}
	made, fault := q.copyJob(in)
	if fault != nil {
		return nil, fault
	}
	w.WriteHeader(http.StatusCreated)
	return made, nil
}

// rerunMany handles the routes rerun/plan and rerun/batch.
func (q *queue) rerunMany(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	if names[1] == "plan" {
		return q.planRerun(r)
	}
	var in api.RerunBatch
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		return nil, badRequest(err)
	}
	if len(in.Seqs) == 0 || len(in.Seqs) > api.MaxRerunBatch || in.Token == "" {
		return nil, badRequest(fmt.Errorf("the request must have a token, and name 1 to %d jobs", api.MaxRerunBatch))
	}
	out := api.Reruns{Jobs: []api.Rerun{}, Failed: []api.FailedRerun{}}
	for _, seq := range in.Seqs {
		if made, fault := q.copyJob(api.RerunRequest{Seq: seq, Token: in.Token}); fault != nil {
			out.Failed = append(out.Failed, api.FailedRerun{Seq: seq, Error: fault})
		} else {
			out.Jobs = append(out.Jobs, *made)
		}
	}
	return out, nil
}

// planRerun selects the latest done job of each original.
func (q *queue) planRerun(r *http.Request) (any, *api.Error) {
	asked, fault := readJobQuery(r.URL.Query())
	if fault != nil {
		return nil, fault
	}
	var in api.RerunSelection
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil && !errors.Is(err, io.EOF) {
		return nil, badRequest(err)
	}
	asked.State, asked.Contains = api.JobDone, in.Contains
	jobs, unsearched := q.search(&asked)
	plan := api.RerunPlan{Seqs: []uint64{}, Skipped: []api.SkippedRerun{}, Unsearched: unsearched}
	skip := func(seq uint64, reason api.SkipReason, message string) {
		plan.Skipped = slices.Insert(plan.Skipped, 0, api.SkippedRerun{Seq: seq, Reason: reason, Message: message})
	}
	q.agent.mu.Lock()
	defer q.agent.mu.Unlock()
	seen, chosen := map[uint64]bool{}, map[uint64]uint64{} // both by the first job
	for _, j := range slices.Backward(jobs) {
		m, fault := q.rerunnableLocked(api.RerunRequest{Seq: j.Seq})
		first := cmp.Or(m.original, j.Seq)
		switch {
		case fault != nil:
			skip(j.Seq, api.SkipRefused, fault.Message)
		case seen[first]:
			skip(j.Seq, api.SkipSameJob, fmt.Sprintf("a later run of job %d is selected too", j.Seq))
		case q.findCopyLocked(first, in.Resume) > 0:
			skip(j.Seq, api.SkipCopied, fmt.Sprintf("job %d already runs again", j.Seq))
		default:
			chosen[first] = j.Seq
		}
		if seen[first] = true; j.EndedAt.After(plan.Until) {
			plan.Until = j.EndedAt
		}
	}
	for _, first := range slices.Sorted(maps.Keys(chosen)) {
		plan.Seqs = append(plan.Seqs, chosen[first])
	}
	return plan, nil
}

// findCopyLocked returns the sequence of the copy that a rerun with the token has made of a job, or 0.
func (q *queue) findCopyLocked(original uint64, token string) uint64 {
	for _, m := range q.messages {
		if token != "" && m.rerunToken == token && m.original == original {
			return m.Seq
		}
	}
	return 0
}

func (q *queue) copyJob(in api.RerunRequest) (_ *api.Rerun, fault *api.Error) {
	var original Message
	var first, earlier uint64
	q.agent.update(func() {
		original, fault = q.rerunnableLocked(in)
		first = cmp.Or(original.original, original.Seq)
		earlier = q.findCopyLocked(first, in.Token)
	})
	switch {
	case fault != nil:
		return nil, fault
	case earlier > 0:
		return &api.Rerun{Queue: q.name(), Of: original.Seq, Seq: earlier, Duplicate: true}, nil
	}
	past := history{timeout: original.timeout, original: first, rerunToken: in.Token}
	again := &Message{
		Weight: original.Weight, dedup: api.DedupNone, history: past,
		Priority: original.Priority, Key: original.Key, ID: original.ID, Kind: original.Kind, Lock: original.Lock, LockLimit: original.LockLimit,
		Cost: original.Cost, Content: original.Content,
	}
	again.Headers = maps.Clone(original.Headers)
	if original.dedup == api.DedupUnfinished {
		again.dedup = api.DedupUnfinished
	}
	seq, _, duplicate := q.store(again)
	if duplicate {
		return nil, notRerunnable(original.Seq, "an unfinished job has its id")
	}
	return &api.Rerun{Queue: q.name(), Of: original.Seq, Seq: seq}, nil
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
