package broker

import "github.com/fairlead/fairlead/internal/nats/wire"

// Wire returns the client's low-level JetStream connection. Backups use it, because they handle whole streams instead
// of jobs.
func (c *Client) Wire() *wire.Wire { return c.wire }
