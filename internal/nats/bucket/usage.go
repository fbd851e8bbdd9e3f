package bucket

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// unlimitedCacheTTL is how long Usage remembers that the bucket has no size limit.
const unlimitedCacheTTL = time.Second

// Usage asks JetStream how many bytes the bucket uses, and for its size limit. Both results are 0 if the bucket has no
// size limit.
func (b *Bucket) Usage(ctx context.Context) (used, size int64, err error) {
	b.mu.Lock()
	unlimited := time.Since(b.unlimitedAt) < unlimitedCacheTTL
	b.mu.Unlock()
	if unlimited {
		return 0, 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	info, err := b.w.Info(ctx, "KV_"+b.name, "", 0)
	if err != nil {
		return 0, 0, err
	}
	if info.Config.MaxBytes > 0 {
		return int64(info.State.Bytes), info.Config.MaxBytes, nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unlimitedAt = time.Now()
	return 0, 0, nil
}
