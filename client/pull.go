package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Format is the encoding of a pull's answer. The deliveries are the same in both.
type Format int

// The formats.
const (
	Frames Format = iota // length-prefixed: faster, because payloads are not escaped
	NDJSON
)

// PullRequest asks for deliveries. Its zero value, but for Capsule, asks for one that is waiting now.
type PullRequest struct {
	Capsule string        // its name, or "queues:a,b" for these queues in turns
	Max     int           // the credit; 0 means 1
	Wait    time.Duration // how long to wait for the first, at most 5 minutes; 0 means one full round
	Lease   time.Duration // how long each may take before it is settled or extended; 0 means the capsule's
	Session string        // whose connection they depend on; "" means only the lease decides
	Slots   int           // with Session: how many jobs it can run at once, which raises a concurrency that the file does not set
	Format  Format

	// Settle holds settlements of earlier deliveries. They run beside the take. Those that did not end as ok are in
	// PullResult.SettleFailed. If Pull returns an error, what became of them is unknown: send them again.
	Settle []api.Settlement
}

// PullResult is the answer to a pull. Without deliveries, nothing came in time.
type PullResult struct {
	// Deliveries in the order to be worked on. Payloads of one answer share memory: keep a copy of what outlives the rest.
	Deliveries   []api.Delivery
	SettleFailed []api.SettleResult
	Draining     bool // the agent is going away, and hands out nothing more
	// Concurrency is the capsule's limit, which all its workers at this agent share; 0 if the agent does not say.
	Concurrency int
	// Limited reports that workers have free handlers which that limit keeps idle.
	Limited bool
}

// Pull asks for up to r.Max deliveries and blocks until there is one, r.Wait has passed or ctx ends. If ctx ends while
// the agent answers, what was in the answer comes back to the queue when the lease or the session ends.
func (c *Client) Pull(ctx context.Context, r PullRequest) (*PullResult, error) {
	return c.pullUntil(ctx, nil, r)
}

// pullUntil is Pull that the agent ends when until does: nothing more is taken, and what is on its way arrives.
func (c *Client) pullUntil(ctx, hangUp context.Context, r PullRequest) (*PullResult, error) {
	q := request{method: http.MethodPost, path: r.path(), header: http.Header{"Accept": {api.TypeFrames}}, hangUp: hangUp}
	decode := decodeFrames
	if r.Format == NDJSON {
		q.header.Set("Accept", api.TypeNDJSON)
		decode = decodeLines
	}
	if r.Slots != 0 {
		q.header.Set(api.HeaderSlots, strconv.Itoa(r.Slots))
	}
	if len(r.Settle) > 0 {
		q.json = r.Settle
	}
	res, body, err := c.do(ctx, q)
	if err != nil {
		return nil, err
	}
	out := &PullResult{Draining: res.Header.Get(api.HeaderState) == api.StateDraining}
	out.Concurrency, _ = strconv.Atoi(res.Header.Get(api.HeaderConcurrency))
	out.Limited = res.Header.Get(api.HeaderLimited) != ""
	if res.StatusCode == http.StatusNoContent {
		return out, nil
	}
	// Beside its payload, a delivery has more than 200 bytes.
	out.Deliveries = make([]api.Delivery, 0, min(max(r.Max, 1), len(body)/200))
	if err := decode(body, out); err != nil {
		return nil, c.protocolError("pull: %w", err)
	}
	return out, nil
}

// path returns the path with the query.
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
