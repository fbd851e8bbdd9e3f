package broker

import "github.com/fairlead/fairlead/internal/records/migrate"

// Migration returns a handle for the stored data of version 0.0.1, which kept no journal.
func (c *Client) Migration() migrate.Store {
	return migrate.Store{Wire: c.wire, Names: c.names, Bucket: c.bucket, Log: c.log}
}
