package broker

import (
	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/records/legacy"
	"github.com/fairlead/fairlead/internal/records/tracker"
)

// Legacy returns a handle for data stored by old versions of the agent, which kept no journal. The handle is used to
// detect such agents and to migrate their data.
func (c *Client) Legacy() legacy.Store {
	return legacy.Store{Wire: c.wire, Names: c.names, Bucket: c.bucket, Log: c.log}
}

// legacyCanceller returns a fallback for cancelling delayed jobs when the queue's leader is too old to cancel them
// itself. The fallback deletes the jobs directly, and then reports them to the leader so that they appear in the
// queue's history.
func (c *Client) legacyCanceller() legacy.Canceller {
	return legacy.Canceller{Delays: c.Delays, Ended: func(queue string, jobs []api.Job) {
		if err := c.report(queue, tracker.Query{Ended: jobs}); err != nil {
			c.throttled.Warn("the queue's leader was not told that delayed jobs have ended, so the history will not list them", "queue", queue, "error", err)
		}
	}}
}
