package broker

import "github.com/fairlead/fairlead/internal/records/recurring"

// Schedules returns the store for a queue's schedules that were created through the API.
func (c *Client) Schedules(queue string) *recurring.Store {
	return &recurring.Store{Wire: c.wire, Names: c.names, Bucket: c.bucket, Tombstones: c.bucket, Queue: queue, Ensure: c.Streams.EnsureSchedules, Replicas: c.Streams.ReplicasOf}
}
