package queue

// These are the approximate sizes of the things that a queue can hold by the million, in bytes.
const (
	shareBytes        = 1100
	pooledTenantBytes = 100
	countedKeyBytes   = 230
	begunJobBytes     = 400
	finishedJobBytes  = 50
)

// Footprint describes what a queue keeps in its leader's memory.
type Footprint struct {
	Tenants int
	Begun   int   // jobs that run, sleep or wait for a retry
	Bytes   int64 // an estimate
}

// Footprint returns what the queue keeps in memory. It takes constant time.
func (q *Queue) Footprint() Footprint {
	pooled, counted := len(q.pooled.byKey), len(q.totals.unkeyed.byKey)
	f := Footprint{Tenants: max(len(q.tenants)+pooled, counted), Begun: len(q.state.Out) + len(q.state.Back)}
	f.Bytes = int64(len(q.shares))*shareBytes + int64(pooled)*pooledTenantBytes + int64(counted)*countedKeyBytes +
		int64(f.Begun)*begunJobBytes + int64(q.state.Remains.Len())*finishedJobBytes + int64(q.backlog.Bytes())
	return f
}
