package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Format selects the encoding of a pull's response. Both formats carry the same deliveries.
type Format int

// The formats of a pull's response.
const (
	Frames Format = iota // length-prefixed: faster, because payloads are not escaped
	NDJSON
)

// PullRequest holds the parameters of [Client.Pull]. If only Capsule is set, the pull asks for one job and does not
// wait for new jobs.
type PullRequest struct {
	Capsule string        // the capsule's name, or "queues:a,b" to serve these queues in turns
	Max     int           // the most jobs to return; 0 means 1
	Wait    time.Duration // how long to wait for the first job, at most 5 minutes; 0 checks each queue once
	Lease   time.Duration // the time to settle or extend each job; 0 means the capsule's lease
	Session string        // the session whose end returns the jobs to the queue; "" relies on the lease alone
	Slots   int           // with Session: the worker's concurrency, which raises a capsule's unconfigured limit
	Format  Format

	// Settle holds the results of earlier deliveries. The agent processes them concurrently with the pull, and lists
	// the unsuccessful ones in PullResult.SettleFailed. If Pull returns an error, their outcome is unknown, so send
	// them again.
	Settle []api.Settlement

	handlers int // see [api.HeaderHandlers]; 0 leaves it out
}

// PullResult is the response to [Client.Pull]. It has no deliveries if no job became available in time.
type PullResult struct {
	// Deliveries are the jobs, in the order in which to run them. Their payloads share one buffer, so copy a payload
	// that you keep for longer than the others.
	Deliveries   []api.Delivery
	SettleFailed []api.SettleResult
	Draining     bool // the agent is shutting down, and delivers no more jobs
	// Concurrency is the capsule's limit on running jobs, which all of its workers at this agent share. It is 0 if the
	// agent does not report it.
	Concurrency int
	// Limited is true if that limit keeps free handlers idle.
	Limited bool

	prefetch api.Prefetch // the invitation to prefetch, or ""
}

// Pull requests up to r.Max jobs. It blocks until at least one job is available, r.Wait has passed or ctx ends. If ctx
// ends while the agent is responding, the jobs in that response return to the queue when their lease or the session
// ends.
func (c *Client) Pull(ctx context.Context, r PullRequest) (*PullResult, error) {
	got, _, err := c.pullUntil(ctx, nil, r, 0)
	return got, err
}

// pullUntil is like Pull, but asks the agent to end the pull when hangUp ends. Unlike cancelling ctx, that still
// returns the jobs that the agent has already sent. hangUp may be nil.
//
// Unless the number is 0, it is the pull's place among those of its session. The agent can then ask for overlapping pulls.
func (c *Client) pullUntil(ctx, hangUp context.Context, r PullRequest, number uint64) (_ *PullResult, overlap bool, _ error) {
	q := request{method: http.MethodPost, path: r.path(), header: http.Header{"Accept": {api.TypeFrames}}, hangUp: hangUp}
	decode := decodeFrames
	if r.Format == NDJSON {
		q.header.Set("Accept", api.TypeNDJSON)
		decode = decodeLines
	}
	if r.Slots != 0 {
		q.header.Set(api.HeaderSlots, strconv.Itoa(r.Slots))
	}
	if r.handlers != 0 {
		q.header.Set(api.HeaderHandlers, strconv.Itoa(r.handlers))
	}
	if number != 0 {
		q.header.Set(api.HeaderPullNumber, strconv.FormatUint(number, 10))
	}
	if len(r.Settle) > 0 {
		q.json = r.Settle
	}
	res, body, err := c.do(ctx, q)
	if err != nil {
		return nil, false, err
	}
	out := &PullResult{Draining: res.Header.Get(api.HeaderState) == api.StateDraining}
	out.Concurrency, _ = strconv.Atoi(res.Header.Get(api.HeaderConcurrency))
	out.Limited = res.Header.Get(api.HeaderLimited) != ""
	out.prefetch = api.Prefetch(res.Header.Get(api.HeaderPrefetch))
	overlap = res.Header.Get(api.HeaderOverlap) != ""
	if res.StatusCode == http.StatusNoContent {
		return out, overlap, nil
	}
	// Each delivery has more than 200 bytes of metadata, which bounds their number.
	out.Deliveries = make([]api.Delivery, 0, min(max(r.Max, 1), len(body)/200))
	if err := decode(body, out); err != nil {
		return nil, false, c.protocolError("pull: %w", err)
	}
	return out, overlap, nil
}

// path returns the URL path and query of the pull request.
func (r *PullRequest) path() string {
	query := url.Values{"max": {formatOptional(r.Max)}}
	if r.Wait > 0 {
		query.Set("wait", r.Wait.String())
	}
	if r.Lease > 0 {
		query.Set("lease", r.Lease.String())
	}
	if r.Session != "" {
		query.Set("session", r.Session)
	}
	return capsulePath(r.Capsule) + "/pull?" + query.Encode()
}
