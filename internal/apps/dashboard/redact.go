package dashboard

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// hiddenError replaces an app's error text for anonymous visitors, because errors can quote payloads and source
// code.
const hiddenError = "Hidden: open the link that fairlead dashboard prints"

func hideError(text *string) {
	if *text != "" {
		*text = hiddenError
	}
}

// hideErrors replaces the job's snooze reason, the error that it retries and the errors of its attempts with hiddenError.
func hideErrors(job *api.Job) {
	hideError(&job.SnoozeReason)
	hideError(&job.RetryError)
	job.Attempts = slices.Clone(job.Attempts)
	for i := range job.Attempts {
		hideError(&job.Attempts[i].Error)
	}
}

// withoutAppData returns a copy of an overview without the content of dead letters. For an anonymous visitor, it also
// hides their errors. It does not modify the original, which all viewers share.
func withoutAppData(shared *api.Overview, who visitor) *api.Overview {
	o := *shared
	o.Queues = slices.Clone(o.Queues)
	for i := range o.Queues {
		letters := slices.Clone(o.Queues[i].Latest)
		for j := range letters {
			if !who.signedIn() {
				hideError(&letters[j].LastError)
			}
			letters[j].Content = api.Content{}
		}
		o.Queues[i].Latest = letters
	}
	return &o
}

// bufferedResponse holds a response back, so that it can be redacted.
type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (b *bufferedResponse) Header() http.Header    { return b.header }
func (b *bufferedResponse) WriteHeader(status int) { b.status = status }

// serveDeadWithoutContent serves the admin socket's list of dead letters without the jobs' headers.
func (h *handler) serveDeadWithoutContent(w http.ResponseWriter, r *http.Request) {
	response := &bufferedResponse{header: http.Header{}, status: http.StatusOK}
	h.Admin.ServeHTTP(response, r)
	if response.status != http.StatusOK {
		http.Error(w, response.String(), response.status)
		return
	}
	var list api.DeadList
	if err := json.Unmarshal(response.Bytes(), &list); err != nil {
		writeError(w, err)
		return
	}
	for i := range list.Dead {
		list.Dead[i].Content = api.Content{}
	}
	writeJSON(w, list)
}
