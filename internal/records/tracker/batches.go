package tracker

import (
	"slices"
	"sync"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// maxCachedBatches is the number of history batches that the cache holds. Each round of upkeep empties the cache.
const maxCachedBatches = 16

// batchCache caches the recently read batches of the history. A batch is a message that holds several history entries.
// The cache saves reads, because the jobs of one page, and jobs that ended together, are usually in the same batches.
// It is safe for concurrent use.
type batchCache struct {
	mu     sync.Mutex
	recent []cachedBatch // oldest first
}

type cachedBatch struct {
	seq  uint64
	read func() (*wire.Stored, error)
}

// read returns the history batch with the sequence seq. It calls fetch only if the batch is neither cached nor being
// fetched by another query. An error empties the cache, so that the next call tries again.
func (c *batchCache) read(seq uint64, fetch func() (*wire.Stored, error)) (*wire.Stored, error) {
	c.mu.Lock()
	i := slices.IndexFunc(c.recent, func(b cachedBatch) bool { return b.seq == seq })
	if i < 0 {
		if len(c.recent) == maxCachedBatches {
			c.recent = slices.Delete(c.recent, 0, 1)
		}
		i = len(c.recent)
		c.recent = append(c.recent, cachedBatch{seq, once(fetch)})
	}
	read := c.recent[i].read
	c.mu.Unlock()
	batch, err := read()
	if err != nil {
		c.clear()
	}
	return batch, err
}

func (c *batchCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent = nil
}
