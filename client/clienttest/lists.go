package clienttest

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/selection"
)

// readJobQuery returns the filters in a request's query parameters.
func readJobQuery(query url.Values) (api.JobQuery, *api.Error) {
	asked := api.JobQuery{
		ID: textproto.TrimString(query.Get("id")), Kind: query.Get("kind"), After: query.Get("after"),
		Retries: query.Get("retries") == "true", WithoutPaused: query.Get("without_paused") == "true",
	}
	asked.Max, _ = strconv.Atoi(query.Get("max"))
	if query.Has("key") {
		asked.Key = new(query.Get("key"))
	}
	if err := selection.Read(&asked, query, time.Now()); err != nil {
		return asked, badRequest(err)
	}
	return asked, nil
}

// jobs lists jobs. A POST also searches their payloads.
func (q *queue) jobs(_ http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	asked, fault := readJobQuery(r.URL.Query())
	if fault != nil {
		return nil, fault
	}
	from, err := strconv.Atoi(cmp.Or(asked.After, "0"))
	if err != nil || from < 0 {
		return nil, badRequest(errors.New(`the after parameter is not a cursor of this list: pass the "next" value from the previous page`))
	}
	var out api.JobList
	var found []api.Job
	if filter := selection.OfJobs(&asked); r.Method == http.MethodGet {
		found = q.find(r, func(j api.Job) bool { return filter.SelectsJob(&j) })
	} else {
		var body api.Search
		if err := cmp.Or(json.NewDecoder(r.Body).Decode(&body), selection.CheckText(body.Contains)); err != nil {
			return nil, badRequest(err)
		}
		asked.Contains = body.Contains
		found, out.Unsearched = q.search(&asked)
	}
	for i := range found {
		j := &found[i]
		if asked.ID == "" { // lists omit these
			j.Steps, j.StepsCost, j.WaitingFor, j.PayloadNote = nil, 0, nil, ""
		}
		if r.URL.Query().Get("payload") != "true" || asked.ID == "" && j.State == api.JobDone {
			j.SetContent(&api.Content{})
			j.PayloadNote = ""
		}
	}
	size := cmp.Or(max(asked.Max, 0), defaultPage)
	if asked.Slowest > 0 {
		found, size = slowest(found, asked.Slowest), asked.Slowest
	} else if asked.ID != "" {
		slices.Reverse(found)
	}
	if out.Jobs = found[min(from, len(found)):]; len(out.Jobs) > size {
		out.Jobs, out.Next = out.Jobs[:size], strconv.Itoa(from+size)
	}
	if from > 0 {
		out.Unsearched = 0 // the first page has counted them all
	}
	return out, nil
}

// search returns the jobs that a query selects, with their payloads.
func (q *queue) search(asked *api.JobQuery) (found []api.Job, unsearched int) {
	filter, text := selection.OfJobs(asked), selection.NewText(asked.Contains)
	found = slices.DeleteFunc(q.snapshot(true), func(j api.Job) bool {
		if selected := filter.SelectsJob(&j); !selected || asked.Contains == "" {
			return !selected
		}
		outcome := selection.Unsearched
		if j.Data != nil || j.DataBase64 != nil {
			outcome = text.In(j.Payload())
		}
		if outcome == selection.Unsearched {
			unsearched++
		}
		return outcome != selection.Present
	})
	return found, unsearched
}

// slowest returns the n ended jobs that ran longest.
func slowest(jobs []api.Job, n int) []api.Job {
	jobs = slices.DeleteFunc(jobs, func(j api.Job) bool {
		_, known := j.RunTime()
		return !known
	})
	slices.SortStableFunc(jobs, func(a, b api.Job) int {
		first, _ := a.RunTime()
		second, _ := b.RunTime()
		return cmp.Compare(second, first)
	})
	return jobs[:min(len(jobs), n)]
}
