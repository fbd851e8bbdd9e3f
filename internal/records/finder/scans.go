package finder

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/records/tracker"
)

// checkApplied returns an error unless the named leader has confirmed each filter of a scan. A leader that does not know
// a filter selects too many jobs.
func checkApplied(queue, leader string, scan *tracker.Scan, applied []string) error {
	missing := slices.DeleteFunc(scan.Filters(), func(name string) bool { return slices.Contains(applied, name) })
	if len(missing) == 0 {
		return nil
	}
	return &api.Error{Code: api.CodeBroker, Message: fmt.Sprintf(
		"agent %s leads queue %s, and its older version of Fairlead does not support %s: upgrade that agent. Nothing was changed",
		leader, queue, strings.Join(missing, " or "))}
}

// collectScanned is like [Finder.collect], for a query with a scan.
func (f *Finder) collectScanned(ctx context.Context, queue string, q tracker.Query) (all tracker.Result, _ error) {
	limit, size := q.Max, 0
	var end *tracker.Cursor // set once the page is full; the scan then only finds out whether another page follows
	beyond := 0             // the unsearched jobs after end
	err := f.walk(ctx, queue, &q, func(r *tracker.Result) bool {
		switch {
		case end == nil:
			all.Unsearched += r.Unsearched
			for _, found := range r.Found {
				size += len(found.Job.Output)
				all.Found = appendOrReplace(all.Found, found)
			}
			if q.Max = limit - len(all.Found); q.Max == 0 || size > pageBytes {
				end, q.Max = r.Next, 1
			}
		case len(r.Found) > 0:
			all.Next, beyond = end, 0
			return false
		default:
			beyond += r.Unsearched
		}
		return true
	})
	all.Unsearched += beyond
	return all, err
}

// slowest returns the n selected jobs that ran longest. Of jobs that ran equally long, it keeps those that a list shows
// first. Once it has n jobs, it asks the leader only for slower ones.
func (f *Finder) slowest(ctx context.Context, queue string, q tracker.Query, n int) (*api.JobList, error) {
	var top tracker.Result
	runTime := func(found *tracker.Found) time.Duration {
		ran, _ := found.Job.RunTime()
		return ran
	}
	q.Max, q.Scan.MinRunTime = api.MaxJobsPage, new(time.Duration(0))
	omitted := map[uint64]bool{}
	err := f.walk(ctx, queue, &q, func(r *tracker.Result) bool {
		top.Unsearched += r.Unsearched
		for _, found := range r.Found {
			if len(found.Job.Output) > pageBytes/n {
				found.Job.Output, omitted[found.Job.Seq] = nil, true
			}
			top.Found = appendOrReplace(top.Found, found)
		}
		slices.SortStableFunc(top.Found, func(a, b tracker.Found) int { return cmp.Compare(runTime(&b), runTime(&a)) })
		if len(top.Found) < n {
			return true
		}
		for _, faster := range top.Found[n:] {
			delete(omitted, faster.Job.Seq)
		}
		top.Found = top.Found[:n]
		if q.Scan.Contains == "" { // a search must still count the faster jobs that have no payload
			q.Scan.MinRunTime = new(runTime(&top.Found[n-1]) + 1)
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	list := &api.JobList{Jobs: jobsOf(top), Unsearched: top.Unsearched}
	if len(omitted) > 0 {
		list.Note = "large outputs are left out of this list: look those jobs up one by one"
	}
	return list, nil
}

// EachDone calls visit for each done job that q selects, with the input that the history keeps of it. If there is none,
// input is nil and why gives the reason. Jobs that end after the call has begun are left out. unsearched is like
// [api.JobList.Unsearched].
func (f *Finder) EachDone(ctx context.Context, def *config.Queue, q api.JobQuery, visit func(job *api.Job, input *history.Input, why string)) (unsearched int, _ error) {
	query := queryOf(&q)
	query.State, query.Max, query.Scan = api.JobDone, api.MaxJobsPage, cmp.Or(query.Scan, new(tracker.Scan))
	query.Scan.Inputs = true
	err := f.walk(ctx, def.Name, &query, func(r *tracker.Result) bool {
		unsearched += r.Unsearched
		for i := range r.Found {
			if found := &r.Found[i]; found.Input.Omitted == "" {
				visit(&found.Job, found.Input, "")
			} else {
				visit(&found.Job, nil, explainOmission(found.Input))
			}
		}
		return true
	})
	return unsearched, err
}

// Copies searches the jobs that q selects for the copies that reruns with a token have made. It returns their sequences
// by those of their originals.
func (f *Finder) Copies(ctx context.Context, queue string, q api.JobQuery, token string) (map[uint64]uint64, error) {
	query, copies := queryOf(&q), map[uint64]uint64{}
	query.Max, query.Scan = api.MaxJobsPage, &tracker.Scan{RerunToken: token}
	err := f.walk(ctx, queue, &query, func(r *tracker.Result) bool {
		for i := range r.Found {
			copies[r.Found[i].Original] = r.Found[i].Job.Seq
		}
		return true
	})
	return copies, err
}
