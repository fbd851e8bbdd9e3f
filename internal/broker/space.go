package broker

import (
	"fmt"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// AdmitJob returns an error that wraps [wire.ErrStoreFull] if the embedded server's disk is too full for a new job or
// event. The refusal counts for each of the given queues. What a running job publishes is always admitted, because the
// job frees its space only when it ends. For an external server, it returns the error of c.Refusal. AdmitJob does not block.
func (c *Client) AdmitJob(p *Publication, queues ...string) error {
	if c.server == nil {
		return c.Refusal()
	}
	if p.FromHandler {
		return nil
	}
	warning, refuse := c.server.Shortage()
	if !refuse {
		return nil
	}
	err := wire.Explain(wire.ErrStoreFull, "%s", warning)
	for _, queue := range queues {
		c.recordRefusal(queue, err)
	}
	return err
}

// StorageProblems returns what an operator must know about the storage of NATS, without sending a request. Each result
// is "" unless it applies:
//
//   - failed says that the server cannot write the queue's streams to its disk.
//   - full says that NATS has stored nothing since it refused a write for lack of room.
func (c *Client) StorageProblems(queue string) (failed, full string) {
	refusal := c.wire.StoreFull()
	if c.server == nil {
		if refusal != nil {
			full = fmt.Sprintf("NATS is full (%v). Raise max_file_store of the servers or the account's limit, or delete data that you do not need", refusal)
		}
		return c.Streams.DiskFailure(queue), full
	}
	if err := c.server.Failure(); err != nil {
		return err.Error(), ""
	}
	if warning, refuse := c.server.Shortage(); refusal != nil && refuse {
		full = "NATS is full: " + warning
	} else if refusal != nil {
		full = fmt.Sprintf("NATS is full (%v)", refusal)
	}
	return "", full
}

// DiskWarning returns a warning if the embedded server's disk is nearly full, and "" otherwise.
func (c *Client) DiskWarning() (warning string) {
	if c.server != nil && c.server.Failure() == nil {
		warning, _ = c.server.Shortage()
	}
	return warning
}

// DiskNeedsRoom reports whether the embedded server's disk is too full to keep finished jobs. It does not block.
func (c *Client) DiskNeedsRoom() bool { return c.server != nil && c.server.NeedsRoom() }
