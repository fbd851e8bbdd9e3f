package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/taskoutput"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/base/selection"
)

const (
	// maxConcurrentLookups limits the dashboard's lookups, so that viewers, who need no sign-in, cannot crowd out the
	// lookups of apps.
	maxConcurrentLookups = 2
	lookupTimeout        = 15 * time.Second
	jobsPerPage          = 25
)

// lookup answers a request about one queue. Its result is sent as JSON.
type lookup func(ctx context.Context, def *config.Queue, query url.Values, who visitor) (any, error)

// limited returns the handler of a lookup, which waits while too many others run. A POST has its parameters in a form, so that
// the text of a search is in no address.
func (h *handler) limited(find lookup) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, maxActionBody)
		if r.ParseForm() != nil {
			writeError(w, badRequest("the parameters are too long or malformed"))
			return
		}
		def, known := h.Queues.Definition(r.Form.Get("queue"))
		if !known {
			writeError(w, badRequest("this agent has no queue %.64q", r.Form.Get("queue")))
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), lookupTimeout)
		defer cancel()
		select {
		case h.lookups <- struct{}{}:
		case <-ctx.Done():
			writeError(w, ctx.Err())
			return
		}
		result, err := func() (any, error) { // a slow reader of the response must not hold the slot
			defer func() { <-h.lookups }()
			return find(ctx, &def, r.Form, h.identify(r))
		}()
		if err != nil {
			writeError(w, err)
			return
		}
		writeJSON(w, result)
	}
}

// jobPage is the JSON response of /jobs.
type jobPage struct {
	*api.JobList
	Withheld   bool `json:"withheld,omitempty"`    // an output or progress value was omitted
	LetterGone bool `json:"letter_gone,omitempty"` // the requested job is dead, but has no dead letter to retry
}

// serveTenant handles /tenant?queue=&key=, and responds with the tenant's statistics.
func (h *handler) serveTenant(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	row, err := h.Overviews.Tenant(r.Context(), query.Get("queue"), query.Get("key"))
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, row)
}

// findJobPage answers /jobs?queue= with one job if the "seq" parameter is given. Otherwise it returns
// a page of jobs, filtered by the parameters "id", "key", "kind", "retries" and "after", and those of [selection.Read].
//
// Only a signed-in visitor gets a job's errors. Output and progress are as sensitive as its payload, so only an
// operator gets them, and only in a lookup by "seq".
func (h *handler) findJobPage(ctx context.Context, def *config.Queue, query url.Values, who visitor) (any, error) {
	if query.Has("contains") { // ignoring it would list every job as a match
		return nil, badRequest("only an operator can search in payloads, with POST /v1/queues/QUEUE/jobs/search")
	}
	if !who.signedIn() && (query.Has("error") || query.Has("group")) {
		return nil, forbidden("only a visitor who has signed in can select jobs by their errors")
	}
	list, err := h.findJobs(ctx, def.Name, query)
	if err != nil {
		return nil, err
	}
	page := jobPage{JobList: list}
	if query.Has("seq") && len(list.Jobs) == 1 {
		page.LetterGone = h.letterGone(ctx, def.Name, &list.Jobs[0])
	}
	for i := range list.Jobs {
		job := &list.Jobs[i]
		if !who.signedIn() {
			hideErrors(job)
		}
		if !who.operator || !query.Has("seq") {
			page.Withheld = page.Withheld || len(job.Output)+len(job.Progress) > 0
			job.Output, job.Progress = nil, nil
		}
		job.Output = taskoutput.WithoutArguments(job.Output)
	}
	return page, nil
}

func (h *handler) findJobs(ctx context.Context, queue string, query url.Values) (*api.JobList, error) {
	if query.Has("seq") {
		return h.findOne(ctx, queue, query.Get("seq"))
	}
	q := api.JobQuery{ID: query.Get("id"), Kind: query.Get("kind"), After: query.Get("after"), Retries: query.Get("retries") == "true"}
	if err := selection.Read(&q, query, time.Now()); err != nil {
		return nil, badRequest("%v", err)
	}
	if q.WithoutPaused = q.State == api.JobRetrying; q.Slowest == 0 {
		q.Max = jobsPerPage
	}
	if query.Has("key") {
		q.Key = new(query.Get("key"))
		if _, invalid := names.EncodeKey(*q.Key); invalid != nil { // not an error: a search tries a long id as a key too
			return &api.JobList{Jobs: []api.Job{}}, nil
		}
	}
	return h.Queues.Jobs(ctx, queue, q)
}

// findOne returns a list that contains the job with the given sequence number. If the job is unknown, the list is
// empty, and its note explains why the job may be gone.
func (h *handler) findOne(ctx context.Context, queue, number string) (*api.JobList, error) {
	seq, err := parse.Sequence(number)
	if err != nil {
		return nil, badRequest("seq=%.64q is not a sequence number", number)
	}
	job, err := h.Queues.Job(ctx, queue, seq, 0)
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code == api.CodeUnknownJob {
		return &api.JobList{Jobs: []api.Job{}, Note: refusal.Message}, nil
	}
	if err != nil {
		return nil, err
	}
	return &api.JobList{Jobs: []api.Job{*job}}, nil
}

// letterGone reports whether the dead letter of a permanently failed job is known to have been deleted. The job can
// outlive its dead letter, because the queue's history keeps the job after the dead letter is retried or dropped.
func (h *handler) letterGone(ctx context.Context, queue string, job *api.Job) bool {
	if job.EndedAt.IsZero() || job.State != api.JobDead && job.Reason == "" {
		return false
	}
	_, err := h.Queues.DeadLetter(ctx, queue, job.Seq)
	refusal, ok := errors.AsType[*api.Error](err)
	return ok && refusal.Code == api.CodeNotFound
}

func badRequest(format string, values ...any) error {
	return &api.Error{Code: api.CodeBadRequest, Message: fmt.Sprintf(format, values...)}
}

func forbidden(why string) error { return &api.Error{Code: api.CodeForbidden, Message: why} }

// writeError writes err as a plain-text error response, which the page displays unchanged.
func writeError(w http.ResponseWriter, err error) {
	refusal, ok := errors.AsType[*api.Error](err)
	switch {
	case !ok:
		http.Error(w, "the lookup did not finish: "+err.Error(), http.StatusServiceUnavailable)
	case refusal.Code == api.CodeBadRequest:
		http.Error(w, refusal.Message, http.StatusBadRequest)
	case refusal.Code == api.CodeForbidden:
		http.Error(w, refusal.Message, http.StatusForbidden)
	default:
		http.Error(w, refusal.Message, http.StatusServiceUnavailable)
	}
}
