package socket

import (
	"cmp"
	"context"
	"fmt"
	"net/textproto"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/parse"
)

// maxQueryID bounds an id that is asked for. A plain NATS publisher can give a longer one than an agent accepts.
const maxQueryID = 4096

// JobFinder is the part of an [Agent] that answers questions about single jobs. When ctx ends during a wait, its methods return what
// they saw last.
type JobFinder interface {
	// Job returns a job, after waiting up to so long for its end.
	Job(ctx context.Context, queue string, seq uint64, wait time.Duration) (*api.Job, error)
	// FollowJob finds the job that w names, and waits as Job does, but without blocking. It calls done once, on a goroutine that done may keep.
	FollowJob(ctx context.Context, def *config.Queue, w *api.JobWait, wait time.Duration, done func(*api.Job, error))
	// Jobs returns a page of jobs. It checks the query's cursor.
	Jobs(ctx context.Context, queue string, q api.JobQuery) (*api.JobList, error)
}

// handleGetJob answers with one job.
func (x *exchange) handleGetJob() (any, error) {
	seq, err := parse.Sequence(x.names[1])
	if err != nil {
		return nil, badRequest("%.64q is not a sequence number: use the seq from the publish response, or look the job up by id with /jobs?id=", x.names[1])
	}
	wait := x.query.duration("wait", 0, maxWait, 0)
	payload := x.query.flag("payload")
	return x.runJobQuery(payload, func(ctx context.Context, overflow bool) (any, error) {
		job, err := x.awaitJob(ctx, seq, wait, overflow)
		if err != nil || !payload {
			return job, err
		}
		return x.jobWithPayload(job)
	})
}

// awaitJob finds a job, and waits for its end. A guest does not wait.
func (x *exchange) awaitJob(ctx context.Context, seq uint64, wait time.Duration, overflow bool) (*api.Job, error) {
	if !overflow || wait == 0 {
		return x.Agent.Job(ctx, x.queue.Name, seq, wait)
	}
	job, err := x.Agent.Job(ctx, x.queue.Name, seq, 0)
	if err == nil && isUnfinished(*job) {
		return nil, errTooManyReaders
	}
	return job, err
}

// handleListJobs answers with the jobs of an id, or with a page of a list.
func (x *exchange) handleListJobs() (any, error) {
	q := api.JobQuery{
		ID: x.query.id(), Key: x.query.key(), Kind: x.query.kind(), After: x.query.Get("after"),
		State:   api.JobState(strings.ToLower(x.query.Get("state"))),
		Max:     x.query.integer("max", 1, api.MaxJobsPage, 0),
		Wait:    x.query.duration("wait", 0, maxWait, 0),
		Payload: x.query.flag("payload"),
	}
	if q.State == "canceled" {
		q.State = api.JobCancelled
	}
	switch {
	case q.State != "" && !q.State.Valid():
		states := strings.ReplaceAll(strings.Trim(fmt.Sprint(api.JobStates()), "[]"), " ", ", ")
		return nil, badRequest("state=%.64q is not a job state: use one of %s", x.query.Get("state"), states)
	case q.Wait > 0 && (q.ID == "" || q.State != ""):
		return nil, badRequest("the wait parameter needs an id, and cannot be combined with the state parameter. To wait for a job to end, give its id and leave out the state")
	}
	return x.runJobQuery(q.Payload, func(ctx context.Context, overflow bool) (any, error) { return nil, x.writeJobList(ctx, q, overflow) })
}

// writeJobList answers a query. A guest does not wait.
func (x *exchange) writeJobList(ctx context.Context, q api.JobQuery, overflow bool) error {
	if q.Wait == 0 && (q.ID == "" || q.Max > 0) { // an id has few jobs as a rule, and its callers must not queue behind lists
		if err := x.reservePage(cmp.Or(q.Max, defaultPage)); err != nil {
			return err
		}
	}
	cutShort := overflow && q.Wait > 0
	if cutShort {
		q.Wait = 0
	}
	list, err := x.Agent.Jobs(ctx, x.queue.Name, q)
	if err != nil {
		return err
	}
	if cutShort && slices.ContainsFunc(list.Jobs, isUnfinished) {
		return errTooManyReaders
	}
	if q.Payload {
		if list, err = x.pageWithPayloads(q, list); err != nil {
			return err
		}
	}
	x.writePage(list)
	return nil
}

func isUnfinished(job api.Job) bool { return !job.State.Ended() }

// authorizeLookup refuses a peer that may neither publish nor pull.
func (x *exchange) authorizeLookup() error {
	if refusal := x.authorizePublish(); refusal != nil && x.authorizePeek() != nil {
		return refusal
	}
	return nil
}

// runJobQuery runs a query for a peer that may publish or pull, and ends its wait when the server stops. Payloads are only for a peer
// that may pull.
func (x *exchange) runJobQuery(payload bool, find func(ctx context.Context, overflow bool) (any, error)) (any, error) {
	if x.query.err != nil {
		return nil, x.query.err
	}
	if err := x.authorizeLookup(); err != nil {
		return nil, err
	}
	if payload {
		if err := x.authorizePeek(); err != nil {
			return nil, err
		}
	}
	overflow, err := x.admitReader()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(x.r.Context())
	defer cancel()
	defer context.AfterFunc(x.stopping, cancel)()
	return find(ctx, overflow)
}

// authorizeCancel refuses an app unless the queue lets apps cancel, and this one may publish.
func (x *exchange) authorizeCancel() error {
	if x.Face == App && !x.queue.AppCancel && !x.queue.AppCancelSingle {
		return newError(api.CodeForbidden, "apps may not cancel jobs of queue %s: use the admin socket, or set app_cancel: single on the queue. To let apps purge the queue too, set app_cancel: true", x.queue.Name)
	}
	return x.authorizePublish()
}

// handlePurgeJobs is purge for an app that may publish, if the queue says app_cancel: true.
func (x *exchange) handlePurgeJobs() (any, error) {
	if x.Face == App && !x.queue.AppCancel {
		return nil, newError(api.CodeForbidden, "apps may not purge queue %s: set app_cancel: true on the queue, or use the admin socket", x.queue.Name)
	}
	if err := x.authorizePublish(); err != nil {
		return nil, err
	}
	return x.handlePurge()
}

// handleCancelJob cancels one job. Without a key, an id names an unkeyed job: a forgotten key must not hit every tenant.
func (x *exchange) handleCancelJob() (any, error) {
	const hint = `send {"id":"order-17","key":"acme"} or {"seq":17}`
	if err := x.authorizeCancel(); err != nil {
		return nil, err
	}
	var body struct {
		ID  stringOrNumber `json:"id"`
		Key stringOrNumber `json:"key"`
		Seq uint64         `json:"seq"`
	}
	if err := x.readCommand(&body, hint); err != nil {
		return nil, err
	}
	if (body.ID == "") == (body.Seq == 0) || body.Seq > 0 && body.Key != "" {
		return nil, badRequest("the request must name one job: %s", hint)
	}
	r := api.CancelRequest{ID: string(body.ID), Seq: body.Seq}
	if r.ID != "" {
		r.Key = new(string(body.Key))
	}
	if err := checkFilter(&r.ID, r.Key); err != nil {
		return nil, err
	}
	return x.Agent.Cancel(x.r.Context(), x.queue.Name, r)
}

// stringOrNumber is an id or a key in JSON. As in a line of a batch, a number stands for its text.
type stringOrNumber string

// UnmarshalJSON implements json.Unmarshaler.
func (n *stringOrNumber) UnmarshalJSON(raw []byte) error {
	text, err := scalarText("an id or a key", raw)
	*n = stringOrNumber(text)
	return err
}

// checkFilter checks an id and a key that select jobs; "" and nil are none. It trims the id as a publish does, where it is a header.
func checkFilter(id, key *string) error {
	trimmed := textproto.TrimString(*id)
	switch {
	case len(*id) > maxQueryID:
		return badRequest("the id has %d bytes, but the limit is %d", len(*id), maxQueryID)
	case trimmed == "" && *id != "":
		return badRequest("the id is blank: blank ids are not stored, so select the job by its sequence number")
	}
	*id = trimmed
	if key == nil {
		return nil
	}
	return checkKey(*key)
}

// id returns the parameter id. An empty one is refused: it is likely an unset variable, and would select every job.
func (p *parameters) id() string {
	id := p.Get("id")
	if p.err == nil && p.Has("id") && id == "" {
		p.err = badRequest("the id parameter is empty: give the id that the job was published with, or leave the parameter out")
	}
	if p.err == nil {
		p.err = checkFilter(&id, nil)
	}
	return id
}

// kind returns the parameter kind; "" if it is absent. An empty one is refused, as an empty id is.
func (p *parameters) kind() string {
	if p.err != nil || !p.Has("kind") {
		return ""
	}
	var kind string
	kind, p.err = kindFilter(p.Get("kind"))
	return kind
}

// kindFilter checks a kind that selects jobs, and trims it as a publish does.
func kindFilter(text string) (string, error) {
	switch kind, err := headers.ParseKind(text); {
	case err != nil:
		return "", badRequest("%v", err)
	case kind == "":
		return "", badRequest("the kind parameter is empty: give the kind that the jobs were published with, or leave the parameter out")
	default:
		return kind, nil
	}
}

// key returns the parameter key: nil if it is absent, and "" for the jobs without a key.
func (p *parameters) key() *string {
	if !p.Has("key") {
		return nil
	}
	key := p.Get("key")
	if p.err == nil {
		p.err = checkKey(key)
	}
	return &key
}
