package socket

import (
	"cmp"
	"context"
	"net/textproto"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// maxQueryID limits the length of a job id in a query, in bytes. It exceeds maxID, because a job that is published
// directly to NATS can have a longer id.
const maxQueryID = 4096

// handleGetJob returns the job whose sequence number is in the path. It can wait for the job to end, and include the
// payload.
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
			return withoutArguments(job), err
		}
		return x.jobWithPayload(job)
	})
}

// awaitJob looks up a job, and waits up to the given duration for it to end. The overflow argument is true if the
// request was admitted beyond the connection limit for job lookups. Such a request gets errTooManyReaders instead of
// waiting.
func (x *exchange) awaitJob(ctx context.Context, seq uint64, wait time.Duration, overflow bool) (*api.Job, error) {
	if !overflow && wait > 0 {
		var release func()
		release, overflow = x.admitLongPoll(ctx, &api.JobWait{Seq: seq})
		defer release()
	}
	if !overflow || wait == 0 {
		return x.Admin.Job(ctx, x.queue.Name, seq, wait)
	}
	job, err := x.Admin.Job(ctx, x.queue.Name, seq, 0)
	if err == nil && isUnfinished(*job) {
		return nil, errTooManyReaders
	}
	return job, err
}

// handleListJobs returns the jobs with a given id, or a page of the jobs that match the request's filters. A POST also
// searches the payloads.
func (x *exchange) handleListJobs() (any, error) {
	q, err := x.query.jobQuery(api.JobQuery{
		Max: x.query.integer("max", 1, api.MaxJobsPage, 0), Wait: x.query.duration("wait", 0, maxWait, 0), Payload: x.query.flag("payload"),
	})
	if err == nil {
		q.Contains, err = x.readSearch()
	}
	if err != nil {
		return nil, err
	}
	// Whoever can search a payload can read it, one guess after another.
	return x.runJobQuery(q.Payload || q.Contains != "", func(ctx context.Context, overflow bool) (any, error) { return nil, x.writeJobList(ctx, q, overflow) })
}

// writeJobList looks up one page of jobs, and writes it as the response. The overflow argument is true if the request
// was admitted beyond the connection limit for job lookups. Such a request gets errTooManyReaders if it would have to
// wait for a job to end.
func (x *exchange) writeJobList(ctx context.Context, q api.JobQuery, overflow bool) error {
	// Lookups by id reserve no memory. They usually match few jobs, and must not wait behind large listings.
	if q.Wait == 0 && (q.ID == "" || q.Max > 0) {
		if err := x.reservePage(cmp.Or(q.Slowest, q.Max, defaultPage)); err != nil {
			return err
		}
	}
	if !overflow && q.Wait > 0 {
		var release func()
		release, overflow = x.admitLongPoll(ctx, &api.JobWait{ID: q.ID, Key: q.Key})
		defer release()
	}
	cutShort := overflow && q.Wait > 0
	if cutShort {
		q.Wait = 0
	}
	list, err := x.Admin.Jobs(ctx, x.queue.Name, q)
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
	} else {
		for i := range list.Jobs {
			list.Jobs[i] = *withoutArguments(&list.Jobs[i])
		}
	}
	x.writePage(list)
	return nil
}

func isUnfinished(job api.Job) bool { return !job.State.Ended() }

// authorizeLookup returns an error unless the client may publish, or may pull from the request's queue.
func (x *exchange) authorizeLookup() error {
	if refusal := x.authorizePublish(); refusal != nil && x.authorizePeek() != nil {
		return refusal
	}
	return nil
}

// runJobQuery runs the steps that all job lookups share, and then calls the find callback. It checks the client's
// permissions, and counts the connection against the separate limit for lookups. The callback's context ends with the
// request, or when the server stops.
//
// The client needs permission to publish or to pull. If the payload argument is true, it needs permission to pull.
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

// authorizeCancel returns an error if the client may not cancel jobs. An app needs permission to publish, and the
// queue's app_cancel setting must allow it.
func (x *exchange) authorizeCancel() error {
	if x.Face == App && !x.queue.AppCancel && !x.queue.AppCancelSingle {
		return newError(api.CodeForbidden, "apps may not cancel jobs of queue %s: use the admin socket, or set app_cancel: single on the queue. To let apps purge the queue too, set app_cancel: true", x.queue.Name)
	}
	return x.authorizePublish()
}

// handlePurgeJobs is like handlePurge, but is also open to apps. An app needs permission to publish, and the queue must
// have app_cancel: true.
func (x *exchange) handlePurgeJobs() (any, error) {
	if x.Face == App && !x.queue.AppCancel {
		return nil, newError(api.CodeForbidden, "apps may not purge queue %s: set app_cancel: true on the queue, or use the admin socket", x.queue.Name)
	}
	if err := x.authorizePublish(); err != nil {
		return nil, err
	}
	return x.handlePurge()
}

// handleCancelJob cancels one job, which the request selects by sequence number or by id. If the request has an id but
// no tenant key, it matches only a job that has no tenant. Otherwise a forgotten key would cancel every tenant's job
// with that id.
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
	return x.Admin.Cancel(x.r.Context(), x.queue.Name, r)
}

// stringOrNumber is a job id or tenant key in a JSON body. As in a batch line, a JSON number is accepted and converted
// to its text.
type stringOrNumber string

// UnmarshalJSON accepts a JSON string or number, and stores its text.
func (n *stringOrNumber) UnmarshalJSON(raw []byte) error {
	text, err := scalarText("an id or a key", raw)
	*n = stringOrNumber(text)
	return err
}

// checkFilter validates the job id and the tenant key by which a request selects jobs. An empty id or a nil key means
// no filter. checkFilter also trims the white space around *id. Ids are published in an HTTP header, which drops that
// white space, so an untrimmed id would not match.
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

// id returns the "id" query parameter. An empty value is an error, because it probably comes from an unset variable and
// would select every job.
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

// kind returns the "kind" query parameter, or "" if it is absent. An empty value is an error, because it would select
// every job.
func (p *parameters) kind() string {
	if p.err != nil || !p.Has("kind") {
		return ""
	}
	var kind string
	kind, p.err = kindFilter(p.Get("kind"))
	return kind
}

// kindFilter validates a job kind that is used as a filter, and trims it as a publish would.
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

// key returns the "key" query parameter, or nil if it is absent. An empty key selects the jobs without a tenant.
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
