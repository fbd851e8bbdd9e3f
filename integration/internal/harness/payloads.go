package harness

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

// Padded appends spaces to text until it has the given size in bytes.
func Padded(text string, bytes int) string { return text + strings.Repeat(" ", bytes-len(text)) }

// A BatchJob is one line of a batch that a test publishes.
type BatchJob struct {
	Data string `json:"data"`
	// Priority is a number, a level's name, or nil for the default.
	Priority any    `json:"priority,omitempty"`
	Key      string `json:"key,omitempty"`
	Plan     string `json:"plan,omitempty"`
	Weight   any    `json:"weight,omitempty"`
	ID       string `json:"id,omitempty"`
}

// BatchJobs returns n copies of like, whose payloads are name followed by a number from 0.
func BatchJobs(n int, name string, like BatchJob) []BatchJob {
	all := make([]BatchJob, n)
	for i := range all {
		all[i] = like
		all[i].Data = fmt.Sprintf("%s%d", name, i)
	}
	return all
}

// Payloads returns the payload of each delivery.
func Payloads(all []api.Delivery) []string {
	texts := make([]string, len(all))
	for i := range all {
		texts[i] = string(all[i].Payload())
	}
	return texts
}

// CountByKey counts the deliveries of each tenant.
func CountByKey(all []api.Delivery) map[string]int {
	byKey := map[string]int{}
	for _, d := range all {
		byKey[d.Key]++
	}
	return byKey
}

// Numbered returns n payloads, each name followed by a zero-padded number, so that they sort in numeric order.
func Numbered(n int, name string) []string {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprintf("%s%05d", name, i)
	}
	return ids
}
