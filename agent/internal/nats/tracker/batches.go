package tracker

import (
	"slices"
	"sync"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// maxCachedBatches is how many batches of the history are kept in memory, until the next round of upkeep.
const maxCachedBatches = 16

// batchCache shares reads of the history: the jobs of a page, and jobs that ended together, are in the same batches. It is safe for
// several goroutines.
type batchCache struct {
	mu     sync.Mutex
	recent []cachedBatch // oldest first
}

type cachedBatch struct {
	seq  uint64
	read func() (*wire.Stored, error)
}

// read returns a batch, and calls fetch for it unless another query has just done so.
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
