package broker

import (
	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/nats/legacy"
	"github.com/fairlead/fairlead/agent/internal/nats/tracker"
)

// Legacy returns the store as agents that predate the journal have left it.
func (c *Client) Legacy() legacy.Store {
	return legacy.Store{Wire: c.wire, Names: c.names, Bucket: c.bucket, Log: c.log}
}

// legacyCanceller returns what ends delayed jobs under an older leader.
func (c *Client) legacyCanceller() legacy.Canceller {
	return legacy.Canceller{Delays: c.Delays, Ended: func(queue string, jobs []api.Job) {
		if err := c.report(queue, tracker.Query{Ended: jobs}); err != nil {
			c.throttled.Warn("the queue's leader was not told that delayed jobs have ended, so the history will not list them", "queue", queue, "error", err)
		}
	}}
}
