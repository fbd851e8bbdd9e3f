package broker

import "github.com/fairlead/fairlead/agent/internal/legacy"

// Legacy returns the store as agents that predate the journal have left it.
func (c *Client) Legacy() legacy.Store {
	return legacy.Store{Wire: c.wire, Names: c.names, Bucket: c.bucket, Log: c.log}
}
