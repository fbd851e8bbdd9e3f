package harness

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

// Padded fills a payload with spaces.
func Padded(text string, bytes int) string { return text + strings.Repeat(" ", bytes-len(text)) }

// A Note is what tests publish in a batch.
type BatchJob struct {
	Data     string `json:"data"`
	Priority any    `json:"priority,omitempty"` // a number or a name; nil is none
	Key      string `json:"key,omitempty"`
	Plan     string `json:"plan,omitempty"`
	Weight   any    `json:"weight,omitempty"`
	ID       string `json:"id,omitempty"`
}

// BatchJobs makes n messages alike, numbered from 0 after the name.
func BatchJobs(n int, name string, like BatchJob) []BatchJob {
	all := make([]BatchJob, n)
	for i := range all {
		all[i] = like
		all[i].Data = fmt.Sprintf("%s%d", name, i)
	}
	return all
}

// Payloads returns the payloads.
func Payloads(all []api.Delivery) []string {
	texts := make([]string, len(all))
	for i := range all {
		texts[i] = string(all[i].Payload())
	}
	return texts
}

// CountByKey tells how many of all belong to each key.
func CountByKey(all []api.Delivery) map[string]int {
	byKey := map[string]int{}
	for _, d := range all {
		byKey[d.Key]++
	}
	return byKey
}

// Numbered makes n payloads that sort as they are numbered.
func Numbered(n int, name string) []string {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprintf("%s%05d", name, i)
	}
	return ids
}
