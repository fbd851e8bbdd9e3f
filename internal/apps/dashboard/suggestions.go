package dashboard

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

const (
	maxSuggestions = 25
	// sampledJobs is how many done jobs, and how many dead ones, are read for the names of idle tenants.
	sampledJobs = 100
)

// suggestTenants answers /suggestions?queue=&text= with the keys that contain the text in any case of letters, the
// shortest first.
//
// No index lists all tenants. So it looks among those with figures, pauses or settings, and those of a page of ended
// jobs. It finds any other tenant with jobs by its exact key, or by that key in small letters, in capitals, or
// with a capital at the start of each word.
func (h *handler) suggestTenants(ctx context.Context, def *config.Queue, query url.Values, _ visitor) (any, error) {
	text := query.Get("text")
	keys, err := h.Overviews.Keys(ctx, def.Name)
	if err != nil {
		return nil, err
	}
	keys = slices.AppendSeq(slices.AppendSeq(keys, maps.Keys(def.Tenants)), maps.Keys(def.FairShare.Weights))
	lists := []api.JobQuery{{State: api.JobDone, Max: sampledJobs}, {State: api.JobDead, Max: sampledJobs}}
	lower := strings.ToLower(text)
	for _, key := range slices.Compact([]string{lower, text, cases.Title(language.Und).String(text), strings.ToUpper(text)}) {
		if _, invalid := names.EncodeKey(key); invalid == nil && !slices.Contains(keys, key) {
			lists = append(lists, api.JobQuery{Key: &key, Max: 1})
		}
	}
	for _, q := range lists {
		list, err := h.Queues.Jobs(ctx, def.Name, q)
		if err != nil {
			return nil, err
		}
		for i := range list.Jobs {
			keys = append(keys, list.Jobs[i].Key)
		}
	}
	keys = slices.DeleteFunc(keys, func(key string) bool { return !strings.Contains(strings.ToLower(key), lower) })
	slices.Sort(keys)
	keys = slices.Compact(keys)
	slices.SortStableFunc(keys, func(a, b string) int { return len(a) - len(b) })
	return append([]string{}, keys[:min(len(keys), maxSuggestions)]...), nil
}
