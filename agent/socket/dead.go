package socket

import (
	"strconv"

	"github.com/fairlead/fairlead/agent/api"
)

// deadList answers with a queue's dead letters.
func (x *exchange) deadList() (any, error) {
	q := api.DeadQuery{
		ID: x.query.id(), Key: x.query.key(), Reason: x.query.Get("reason"), Kind: x.query.kind(),
		Max: x.query.integer("max", 1, maxDead, 100), After: x.query.Get("after"),
	}
	if x.query.wrong != nil {
		return nil, x.query.wrong
	}
	return x.Agent.Dead(x.r.Context(), x.queue.Name, q)
}

// deadShow answers with one dead letter.
func (x *exchange) deadShow() (any, error) {
	seq, err := x.deadSeq()
	if err != nil {
		return nil, err
	}
	return x.Agent.DeadLetter(x.r.Context(), x.queue.Name, seq)
}

// deadDrop deletes one dead letter.
func (x *exchange) deadDrop() (any, error) {
	seq, err := x.deadSeq()
	if err == nil {
		err = x.Agent.DropDead(x.r.Context(), x.queue.Name, seq)
	}
	if err != nil {
		return nil, err
	}
	x.noContent()
	return nil, nil
}

// deadSeq reads which dead letter the path names.
func (x *exchange) deadSeq() (uint64, error) {
	seq, err := strconv.ParseUint(x.names[1], 10, 64)
	if err != nil {
		return 0, badRequest("%.64q is no dead letter: use the seq that the list shows", x.names[1])
	}
	return seq, nil
}

// deadPurge deletes a queue's dead letters, or one tenant's.
func (x *exchange) deadPurge() (any, error) {
	switch key := x.query.key(); {
	case x.query.wrong != nil:
		return nil, x.query.wrong
	case key != nil:
		return x.Agent.PurgeDeadOf(x.r.Context(), x.queue.Name, *key)
	default:
		return x.Agent.PurgeDead(x.r.Context(), x.queue.Name)
	}
}

// deadRetry puts dead letters back. When none could be, and all for the same reason, that is the answer's error.
func (x *exchange) deadRetry() (any, error) {
	const hint = `send {"seqs":[17,18]}, {"id":"order-17"} or {"all":true}, with an optional "priority"; "id" and "all" with an optional "key", "reason" and "kind"`
	var r api.DeadRetry
	if err := x.command(&r, hint); err != nil {
		return nil, err
	}
	switch {
	case (r.All || r.ID != "") == (len(r.Seqs) > 0):
		return nil, badRequest("say which: %s", hint)
	case len(r.Seqs) > maxDead:
		return nil, badRequest("at most %d seqs at a time: name fewer, or use {\"all\":true}", maxDead)
	case len(r.Seqs) > 0 && (r.Key != nil || r.Reason != "" || r.Kind != "" || r.Max != 0 || r.From != 0 || r.Until != 0):
		return nil, badRequest(`"key", "reason", "kind", "max", "from" and "until" go with "all": remove them`)
	case r.Max < 0:
		return nil, badRequest(`"max" has to be 1 or more, or 0 for all`)
	}
	if err := checkFilter(&r.ID, r.Key); err != nil {
		return nil, err
	}
	if r.Kind != "" {
		var err error
		if r.Kind, err = kindFilter(r.Kind); err != nil {
			return nil, err
		}
	}
	text, err := scalar("priority", r.Priority)
	if err != nil {
		return nil, err
	}
	level, err := parseLevel(x.queue, text)
	if err != nil {
		return nil, err
	}
	v, err := x.Agent.RetryDead(x.r.Context(), x.queue.Name, r, level)
	if err != nil {
		return nil, err
	}
	if e := commonError(v); e != nil && (e.Code != api.CodeReplaced || !r.All && v.Next == 0) { // replaced ones do not end a bulk retry
		x.json(e.Code.HTTPStatus(), struct {
			Error *api.Error `json:"error"`
			*api.DeadRetried
		}{e, v})
		return nil, nil
	}
	return v, nil
}

// commonError is the reason why nothing was put back, if there is one for all.
func commonError(v *api.DeadRetried) *api.Error {
	if v.Retried > 0 || len(v.Failed) == 0 {
		return nil
	}
	first := v.Failed[0].Error
	if v.Next > 0 && first.Reason == "max_messages_per_key" {
		return nil // that tenant is full; others to come may not be
	}
	for _, f := range v.Failed {
		if f.Error.Code != first.Code {
			return nil
		}
	}
	return first
}
