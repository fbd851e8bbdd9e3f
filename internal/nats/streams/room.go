package streams

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
)

// This file deals with queues whose streams get their sizes from storage.size. One number then decides whether all of
// them fit, so the error can name that number.

// largestAdvisedSize is where the search for a storage.size that fits begins.
const largestAdvisedSize = 1 << 50

// ExpectSizes saves the configuration, which says which streams get their sizes from storage.size.
func (s *Streams) ExpectSizes(c *config.Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sized = c
}

func (s *Streams) sizedConfig() *config.Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sized
}

// withSize returns the changes that setup would make if no queue's storage.size were above size. It also reports whether
// that lowers any stream's size.
func withSize(c *config.Config, changes []change, size int64) (lowered []change, differs bool) {
	lowered = slices.Clone(changes)
	for i, one := range lowered {
		if one.plan.queue == nil {
			continue
		}
		if part := c.PartOfSize(one.plan.queue.Name, one.plan.size.setting, size); part > 0 && part < one.want.MaxBytes {
			lowered[i].want.MaxBytes, differs = part, true
		}
	}
	return lowered, differs
}

// adviseSize returns a message that names the largest storage.size with which the changes fit, among the powers of two.
// It returns "" if there is none. The changes must include the streams that are up to date, because they would shrink.
func (s *Streams) adviseSize(ctx context.Context, a account, changes []change) string {
	c := s.sizedConfig()
	for size := int64(largestAdvisedSize); c != nil && size >= config.MinQueueSize; size /= 2 {
		if lowered, differs := withSize(c, changes, size); differs && len(s.checkRoom(ctx, a, lowered)) == 0 {
			return fmt.Sprintf("NATS has too little storage for the streams of these queues. Write \"storage: {size: %s}\" under defaults and in each queue "+
				"that has a larger size, or raise the storage limit in NATS%s", formatPowerOfTwo(size), s.describeUnused(ctx))
		}
	}
	return ""
}

// formatPowerOfTwo formats a size of at least 1 MiB as it is written in the configuration.
func formatPowerOfTwo(size int64) string {
	if size >= 1<<30 {
		return fmt.Sprint(size>>30, "GiB")
	}
	return fmt.Sprint(size>>20, "MiB")
}

// CheckRoom returns an error if NATS has no room for the queues that do not exist yet, and a lower storage.size would cure
// that. It returns nil if it cannot tell, so setup can still fail. It changes nothing.
func (v *Survey) CheckRoom(ctx context.Context, queues []config.Queue) error {
	c := v.s.sizedConfig()
	if c == nil || v.s.Fixed || !c.UsesSize() || len(v.Missing(queues)) == 0 {
		return nil
	}
	defer v.s.wire.Optional(rights.Publish, "$JS.API.INFO")()
	var advice string
	var problems []string
	// Another agent may be creating the same streams, which would then count twice. So a refusal must be seen again.
	for range 2 {
		a, err := v.s.fetchAccount(ctx)
		if err != nil {
			return nil //nolint:nilerr // setup reports what is wrong with NATS
		}
		changes := v.s.plannedChanges(ctx, a, v.s.allPlans(c.Coordination, c.Queues))
		found := v.s.checkRoom(ctx, a, withoutGrowth(changes))
		if len(found) == 0 || problems != nil && !slices.Equal(found, problems) {
			return nil
		}
		if problems != nil {
			advice = v.s.adviseSize(ctx, a, changes)
		}
		problems = found
	}
	if advice == "" {
		return nil
	}
	return errors.New(advice)
}

// withoutGrowth leaves out the streams that exist and would grow. They keep their sizes if NATS has no room.
func withoutGrowth(changes []change) []change {
	return slices.DeleteFunc(slices.Clone(changes), func(c change) bool { return c.have != nil && c.want.MaxBytes > max(c.have.MaxBytes, 0) })
}

// checkingRoom returns a function that calls setUp, except for a new queue while [Survey.CheckRoom] fails. So queues
// that exist keep serving, and no new queue is left with only some of its streams.
func (v *Survey) checkingRoom(ctx context.Context, queues []config.Queue, setUp func(config.Queue) error) func(config.Queue) error {
	check := sync.OnceValue(func() error { return v.CheckRoom(ctx, queues) })
	var explained sync.Once
	return func(q config.Queue) error {
		if v.s.Fixed || len(v.Missing([]config.Queue{q})) == 0 || check() == nil {
			return setUp(q)
		}
		err := fmt.Errorf("queue %s is not set up either", q.Name)
		explained.Do(func() { err = fmt.Errorf("queue %s is not set up: %w", q.Name, check()) })
		return err
	}
}

// shrinkingFirst returns the queues with those first whose storage.size was lowered, because new queues may need their
// room. A queue with a source keeps its place, which may be after the queue that it reads.
func (v *Survey) shrinkingFirst(queues []config.Queue) []config.Queue {
	c := v.s.sizedConfig()
	if c == nil || v.s.Fixed || !c.UsesSize() {
		return queues
	}
	var first, rest []config.Queue
	for _, q := range queues {
		shrinks := slices.ContainsFunc(v.s.requiredPlans(q), func(p plan) bool {
			info := v.awaitResult(p.name).info
			return info != nil && p.size.configured > 0 && p.size.configured < info.Config.MaxBytes
		})
		if shrinks && len(q.Sources) == 0 {
			first = append(first, q)
		} else {
			rest = append(rest, q)
		}
	}
	return append(first, rest...)
}
