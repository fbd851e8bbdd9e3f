package dashboard

import (
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// hiddenError replaces an app's error text for browsers without a session, because errors can quote payloads and source
// code.
const hiddenError = "Hidden: open the link that fairlead dashboard prints"

func hideError(text *string) {
	if *text != "" {
		*text = hiddenError
	}
}

// hideErrors replaces the job's snooze reason and the error texts of its attempts with hiddenError.
func hideErrors(job *api.Job) {
	hideError(&job.SnoozeReason)
	job.Attempts = slices.Clone(job.Attempts)
	for i := range job.Attempts {
		hideError(&job.Attempts[i].Error)
	}
}

// withoutAppData returns a copy of an overview in which the error texts and content of dead letters are hidden. It does
// not modify the original, which all viewers share.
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
