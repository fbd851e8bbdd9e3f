package command

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// maxNamedTenants limits the tenants that the error about an ambiguous id lists.
const maxNamedTenants = 10

// idOwners is the set of the tenants that have a job with one id. An id belongs to a tenant, so their jobs are unrelated.
type idOwners map[string]bool

// only returns the key of the one tenant, or nil if there is none. If there are several, it returns a usage error that
// names them. what is the sort of job that they have.
func (o idOwners) only(what, id string) (*string, error) {
	keys := slices.Sorted(maps.Keys(o))
	switch len(keys) {
	case 0:
		return nil, nil
	case 1:
		return &keys[0], nil
	}
	var names []string
	for _, key := range keys[:min(len(keys), maxNamedTenants)] {
		names = append(names, quote(key))
	}
	list := strings.Join(names, ", ")
	if more := len(keys) - len(names); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return nil, usagef("several tenants have %s with the id %s (%s): select the tenant with --key", what, quote(id), list)
}

// tenantOfJob returns the key with which a command changes the unfinished jobs that have an id. If the command line has
// an id and no key, that is the key of the only tenant with such a job. The change then cannot reach the job of another
// tenant that publishes meanwhile.
func tenantOfJob(ctx context.Context, c *client.Client, queue, id string, key *string) (*string, error) {
	return tenantOfID(ctx, c, queue, api.JobQuery{ID: id, Key: key}, "an unfinished job", func(job *api.Job) bool { return !job.State.Ended() })
}

// tenantOfDoneJob is like tenantOfJob, for the done jobs that q selects.
func tenantOfDoneJob(ctx context.Context, c *client.Client, queue string, q api.JobQuery) (*string, error) {
	return tenantOfID(ctx, c, queue, q, "a done job", func(job *api.Job) bool { return job.State == api.JobDone })
}

func tenantOfID(ctx context.Context, c *client.Client, queue string, q api.JobQuery, what string, counts func(*api.Job) bool) (*string, error) {
	if q.ID == "" || q.Key != nil {
		return q.Key, nil
	}
	list, err := listJobs(ctx, c, queue, q, true)
	if err != nil {
		return nil, err
	}
	owners := idOwners{}
	for i := range list.Jobs {
		if counts(&list.Jobs[i]) {
			owners[list.Jobs[i].Key] = true
		}
	}
	return owners.only(what, q.ID)
}

// tenantOfDeadLetter is like tenantOfJob, for the dead letters that q selects.
func tenantOfDeadLetter(ctx context.Context, c *client.Client, queue string, q api.DeadQuery) (*string, error) {
	if q.ID == "" || q.Key != nil {
		return q.Key, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, indexTimeout, errAgentTimeout)
	defer cancel()
	latest, err := latestDeadLetter(ctx, c, queue, q)
	if latest == nil {
		return nil, err
	}
	return &latest.Key, nil
}

// latestDeadLetter returns the latest of the dead letters that q selects by their id, or nil if there is none. It
// returns a usage error if they belong to several tenants.
func latestDeadLetter(ctx context.Context, c *client.Client, queue string, q api.DeadQuery) (latest *api.DeadLetter, _ error) {
	owners := idOwners{}
	for more := true; more; more = q.After != "" {
		list, err := c.DeadPage(ctx, queue, q)
		if err != nil {
			return nil, err
		}
		for i := range list.Dead {
			latest = &list.Dead[i]
			owners[latest.Key] = true
		}
		q.After = list.Next
	}
	if _, err := owners.only("a dead letter", q.ID); err != nil {
		return nil, err
	}
	return latest, nil
}
