package broker

import (
	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/nats/legacy"
	"github.com/fairlead/fairlead/agent/internal/nats/tracker"
)

// Legacy returns a handle for the data that was stored by old agents without a journal. It is used to detect those
// agents and to migrate their data.
func (c *Client) Legacy() legacy.Store {
	return legacy.Store{Wire: c.wire, Names: c.names, Bucket: c.bucket, Log: c.log}
}

// legacyCanceller returns a canceller that deletes delayed jobs directly, and then reports them to the leader for the
// history. It is needed if the leader is too old to cancel them itself.
func (c *Client) legacyCanceller() legacy.Canceller {
	return legacy.Canceller{Delays: c.Delays, Ended: func(queue string, jobs []api.Job) {
		if err := c.report(queue, tracker.Query{Ended: jobs}); err != nil {
			c.throttled.Warn("the queue's leader was not told that delayed jobs have ended, so the history will not list them", "queue", queue, "error", err)
		}
	}}
}
