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

// Tenants provides the statistics of individual tenants. It is safe for concurrent use.
type Tenants interface {
	// Tenant returns a tenant's statistics, or nil if there are none.
	Tenant(ctx context.Context, queue, key string) (*api.TenantOverview, error)
}

// Jobs looks up jobs for the dashboard, with the same methods that the socket API uses. It is safe for concurrent use.
type Jobs interface {
	Definition(queue string) (config.Queue, bool)
	Job(ctx context.Context, queue string, seq uint64, wait time.Duration) (*api.Job, error)
	Jobs(ctx context.Context, queue string, q api.JobQuery) (*api.JobList, error)
}

// deadLetters is an optional interface that a [Jobs] can implement to look up dead letters.
type deadLetters interface {
	DeadLetter(ctx context.Context, queue string, seq uint64) (*api.DeadLetter, error)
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
	row, err := h.Tenants.Tenant(r.Context(), query.Get("queue"), query.Get("key"))
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, row)
}

// serveJobs handles /jobs?queue=. It responds with one job if the "seq" parameter is given. Otherwise it responds with
// a page of jobs, filtered by the parameters "id", "key", "kind", "retries" and "after", and those of [selection.Read].
//
// Only a signed-in visitor gets a job's errors. Output and progress are as sensitive as its payload, so only an
// operator gets them, and only in a lookup by "seq".
func (h *handler) serveJobs(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), lookupTimeout)
	defer cancel()
	query, who := r.URL.Query(), h.identify(r)
	if !who.signedIn() && (query.Has("error") || query.Has("group")) {
		http.Error(w, "only a visitor who has signed in can select jobs by their errors", http.StatusForbidden)
		return
	}
	list, err := h.findJobs(ctx, query)
	if err != nil {
		writeError(w, err)
		return
	}
	page := jobPage{JobList: list}
	if query.Has("seq") && len(list.Jobs) == 1 {
		page.LetterGone = h.letterGone(ctx, query.Get("queue"), &list.Jobs[0])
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
	writeJSON(w, page)
}

func (h *handler) findJobs(ctx context.Context, query url.Values) (*api.JobList, error) {
	queue := query.Get("queue")
	if _, known := h.Jobs.Definition(queue); !known {
		return nil, badRequest("this agent has no queue %.64q", queue)
	}
	select {
	case h.lookups <- struct{}{}:
		defer func() { <-h.lookups }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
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
	return h.Jobs.Jobs(ctx, queue, q)
}

// findOne returns a list that contains the job with the given sequence number. If the job is unknown, the list is
// empty, and its note explains why the job may be gone.
func (h *handler) findOne(ctx context.Context, queue, number string) (*api.JobList, error) {
	seq, err := parse.Sequence(number)
	if err != nil {
		return nil, badRequest("seq=%.64q is not a sequence number", number)
	}
	job, err := h.Jobs.Job(ctx, queue, seq, 0)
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
	letters, ok := h.Jobs.(deadLetters)
	if !ok || job.EndedAt.IsZero() || job.State != api.JobDead && job.Reason == "" {
		return false
	}
	select {
	case h.lookups <- struct{}{}:
		defer func() { <-h.lookups }()
	case <-ctx.Done():
		return false
	}
	_, err := letters.DeadLetter(ctx, queue, job.Seq)
	refusal, ok := errors.AsType[*api.Error](err)
	return ok && refusal.Code == api.CodeNotFound
}

func badRequest(format string, values ...any) error {
	return &api.Error{Code: api.CodeBadRequest, Message: fmt.Sprintf(format, values...)}
}

// writeError writes err as a plain-text error response, which the page displays unchanged.
func writeError(w http.ResponseWriter, err error) {
	refusal, ok := errors.AsType[*api.Error](err)
	switch {
	case !ok:
		http.Error(w, "the lookup did not finish: "+err.Error(), http.StatusServiceUnavailable)
	case refusal.Code == api.CodeBadRequest:
		http.Error(w, refusal.Message, http.StatusBadRequest)
	default:
		http.Error(w, refusal.Message, http.StatusServiceUnavailable)
	}
}
