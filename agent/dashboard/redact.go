package dashboard

import (
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// hiddenError stands for an app's error in a browser without a session. Errors quote payloads and source code.
const hiddenError = "Hidden: open the link that fairlead dashboard prints"

func hideError(text *string) {
	if *text != "" {
		*text = hiddenError
	}
}

// hideErrors removes what the app said of a job's attempts.
func hideErrors(job *api.Job) {
	hideError(&job.SnoozeReason)
	job.Attempts = slices.Clone(job.Attempts)
	for i := range job.Attempts {
		hideError(&job.Attempts[i].Error)
	}
}

// withoutAppData returns a copy of an overview whose dead letters have neither errors nor headers. All viewers share the original.
func withoutAppData(shared *api.Overview) *api.Overview {
	o := *shared
	o.Queues = slices.Clone(o.Queues)
	for i := range o.Queues {
		letters := slices.Clone(o.Queues[i].Latest)
		for j := range letters {
			hideError(&letters[j].LastError)
			letters[j].Content = api.Content{}
		}
		o.Queues[i].Latest = letters
	}
	return &o
}
