package streams

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Queues are set up one at a time, in the order of the configuration, whenever that order can matter:
//
//   - A default size is a share of what the earlier streams have left.
//   - When bytes or streams run out, the later queues must be the ones that fail.
//   - A single server checks its limits before it registers a stream, so concurrent requests could exceed them together.
//   - A source can be the stream of an earlier queue, and all subscriptions share the event stream.
//
// None of this applies to new streams without sizes or sources, in an account without such limits. Those are created in batches.

const (
	// maxBatchSize is the largest number of queues that are created concurrently. A server has at most 16 workers for
	// its JetStream API.
	maxBatchSize = 16
	// targetBatchTime is how long creating one batch of queues should take. The server may create streams one at a
	// time, so a request can wait for the whole batch. That wait must stay well below the shortest request timeout.
	targetBatchTime = wire.AnswerWait / 2
)

// Each calls setUp for each queue, and passes the result to report. It calls report in the order of the queues, on the
// caller's goroutine. It runs setUp concurrently only for new queues whose order of creation cannot matter. With
// storage.size, the queues that shrink come first, and new queues that do not fit fail without a call of setUp.
func (v *Survey) Each(ctx context.Context, queues []config.Queue, setUp func(config.Queue) error, report func(config.Queue, error)) {
	queues = v.shrinkingFirst(queues)
	setUp = v.checkingRoom(ctx, queues, v.extendingFirst(ctx, queues, setUp))
	independent := func(q config.Queue) bool {
		return !v.s.Fixed && len(q.Sources) == 0 && len(q.Subscribe) == 0 && v.newAndUnsized(v.s.requiredPlans(q)...)
	}
	v.s.setUpInBatches(ctx, queues, independent, setUp, report)
}

// newAndUnsized reports whether every planned stream is missing and has no configured size, so that creating the
// streams reserves no bytes.
func (v *Survey) newAndUnsized(plans ...plan) bool {
	return !slices.ContainsFunc(plans, func(p plan) bool { return p.size.configured > 0 || !v.awaitResult(p.name).missing })
}

// setUpInBatches calls setUp for each queue, and passes the results to the report callback in the order of the queues.
//
// Consecutive queues are set up concurrently if the independent callback returns true for them and the NATS account has
// no limits. Any other queue is set up alone. The first batch has one queue, and the duration of each batch decides the
// size of the next. A failure resets the size to one.
func (s *Streams) setUpInBatches(ctx context.Context, queues []config.Queue, independent func(config.Queue) bool, setUp func(config.Queue) error, report func(config.Queue, error)) {
	limits := sync.OnceValues(func() (account, error) {
		defer s.wire.Optional(rights.Publish, "$JS.API.INFO")()
		return s.fetchAccount(ctx)
	})
	canBatch := func(q config.Queue) bool {
		if !independent(q) {
			return false
		}
		a, err := limits()
		return err == nil && a.allowanceFor(s.expectedConfig(s.queuePlan(q), q)).isUnlimited()
	}
	for batchSize := 1; len(queues) > 0; {
		n := 1
		for n < min(batchSize, len(queues)) && canBatch(queues[n-1]) && canBatch(queues[n]) {
			n++
		}
		// Other queues may need no write, so their duration says nothing about the disk's speed.
		measured := independent(queues[0])
		errs, began := make([]error, n), time.Now()
		var batch errgroup.Group
		for i, q := range queues[:n] {
			batch.Go(func() error {
				errs[i] = setUp(q)
				return errs[i]
			})
		}
		if batch.Wait() != nil {
			batchSize = 1
		} else if measured {
			batchSize = nextBatchSize(n, time.Since(began))
		}
		for i, q := range queues[:n] {
			report(q, errs[i])
		}
		queues = queues[n:]
	}
}

// nextBatchSize estimates how many queues can be set up within targetBatchTime, from the size and the duration of the
// previous batch. It assumes that the server handled that batch's queues one at a time. The result is between 1 and
// maxBatchSize.
func nextBatchSize(n int, took time.Duration) int {
	fitting := time.Duration(n) * targetBatchTime / max(took, 1)
	return int(min(max(fitting, 1), maxBatchSize))
}

// isUnlimited reports whether the account allows any number of streams, of any size, with this storage type and replica
// count.
func (a allowance) isUnlimited() bool {
	return a.tierExists && !a.limitsStreams() && a.unreserved == math.MaxInt64
}

// extendingFirst returns a version of setUp that extends all live queues before it changes any queue, because larger
// sizes can take the last free byte. Queues that are up to date need not wait for the whole survey.
func (v *Survey) extendingFirst(ctx context.Context, queues []config.Queue, setUp func(config.Queue) error) func(config.Queue) error {
	extendAll := sync.OnceFunc(func() {
		for _, q := range queues {
			v.extendLiveQueue(ctx, q)
		}
	})
	return func(q config.Queue) error {
		if !v.upToDate(q) {
			extendAll()
		}
		return setUp(q)
	}
}
