package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/parse"
)

const (
	// maxConcurrentLookups keeps viewers, who need no sign-in, from crowding out the lookups of apps.
	maxConcurrentLookups = 2
	lookupTimeout        = 15 * time.Second
	jobsPerPage          = 25
)

// Tenants is where the figures of single tenants come from. It is safe for several goroutines.
type Tenants interface {
	// Tenant returns nil if there are no figures.
	Tenant(ctx context.Context, queue, key string) (*api.TenantOverview, error)
}

// Jobs finds jobs, as the sockets do. It is safe for several goroutines.
type Jobs interface {
	Definition(queue string) (config.Queue, bool)
	Job(ctx context.Context, queue string, seq uint64, wait time.Duration) (*api.Job, error)
	Jobs(ctx context.Context, queue string, q api.JobQuery) (*api.JobList, error)
}

// deadLetters is an optional part of [Jobs].
type deadLetters interface {
	DeadLetter(ctx context.Context, queue string, seq uint64) (*api.DeadLetter, error)
}

// jobPage answers /jobs.
type jobPage struct {
	*api.JobList
	Withheld   bool `json:"withheld,omitempty"`    // an output or a progress was left out
	LetterGone bool `json:"letter_gone,omitempty"` // the one job is dead, and has no dead letter to retry
}

// serveTenant answers /tenant?queue=&key=.
func (h *handler) serveTenant(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	row, err := h.Tenants.Tenant(r.Context(), query.Get("queue"), query.Get("key"))
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, row)
}

// serveJobs answers /jobs?queue= with seq, or with any of id, key, kind, state and after. Errors, output and progress are the app's data, like a
// payload: only a browser with a session gets them, and the last two only for one job at a time.
func (h *handler) serveJobs(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), lookupTimeout)
	defer cancel()
	query := r.URL.Query()
	list, err := h.findJobs(ctx, query)
	if err != nil {
		writeError(w, err)
		return
	}
	page := jobPage{JobList: list}
	if query.Has("seq") && len(list.Jobs) == 1 {
		page.LetterGone = h.letterGone(ctx, query.Get("queue"), &list.Jobs[0])
	}
	operator := h.hasSession(r)
	for i := range list.Jobs {
		job := &list.Jobs[i]
		if !operator {
			hideErrors(job)
		}
		if !operator || !query.Has("seq") {
			page.Withheld = page.Withheld || len(job.Output)+len(job.Progress) > 0
			job.Output, job.Progress = nil, nil
		}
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
	q := api.JobQuery{ID: query.Get("id"), Kind: query.Get("kind"), State: api.JobState(query.Get("state")), After: query.Get("after"), Max: jobsPerPage}
	if q.State != "" && !q.State.Valid() {
		return nil, badRequest("state=%.64q is not a job state: use one of %v", q.State, api.JobStates())
	}
	if query.Has("key") {
		q.Key = new(query.Get("key"))
		if _, invalid := names.EncodeKey(*q.Key); invalid != nil { // a search for a long id tries it as a key too
			return &api.JobList{Jobs: []api.Job{}}, nil
		}
	}
	return h.Jobs.Jobs(ctx, queue, q)
}

// findOne returns a list of one job, or an empty one that says why the job may be gone.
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

// letterGone reports whether a dead job is known to have no dead letter. The history keeps the job after its letter is retried or dropped.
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

// writeError answers with a sentence that the page shows as it is.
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
