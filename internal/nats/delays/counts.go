package delays

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// countByListMax is the number of messages up to which one listing is the cheapest way to count them.
	countByListMax = 256
	// cacheTimePerMessage is how long a count is cached for each message that the server had to visit, even if the
	// stream changes.
	cacheTimePerMessage = 50 * time.Microsecond
)

// countCache holds the most recent per-level job counts of a large delay stream.
type countCache struct {
	mu sync.Mutex // held while counting, so that concurrent callers share one count

	levels            []uint64
	defaultLevel      int
	lastSeq, messages uint64 // the stream's state at the time of the count
	validUntil        time.Time
}

// Counts returns the number of delayed jobs at each priority level of the queue, under its current definition.
//
// For a large stream, the server counts every level except one, which gets the remainder of the total. That level is
// the one with the most jobs at the previous count, and at first the default level. The remainder also includes the
// jobs of levels that the queue no longer has. The result is cached for one second per 20,000 jobs that the server had
// to count.
func (d *Delays) Counts(ctx context.Context, q config.Queue) ([]uint64, error) {
	counts := make([]uint64, q.Levels)
	info, err := wire.Roughly(d.Wire.Info(ctx, d.Names.DelayStream(q.Name), "", 0))
	if errors.Is(err, wire.ErrStreamMissing) {
		return counts, nil // a missing stream has no jobs
	}
	if err != nil || info.State.Messages == 0 {
		return counts, err
	}
	if info.State.Messages <= countByListMax {
		all, _, err := d.listSorted(ctx, q.Name, ">")
		for _, subj := range all {
			counts[levelOf(q, subj)]++
		}
		return wire.Roughly(counts, err)
	}
	found, _ := d.countCaches.LoadOrStore(q.Name, new(countCache))
	t := found.(*countCache)
	t.mu.Lock()
	defer t.mu.Unlock()
	current := t.lastSeq == info.State.LastSeq && t.messages == info.State.Messages || time.Now().Before(t.validUntil)
	if !current || len(t.levels) != q.Levels || t.defaultLevel != q.DefaultPriority {
		if err := d.recountLocked(ctx, q, t, info); err != nil {
			return counts, err
		}
	}
	return slices.Clone(t.levels), nil
}

// recountLocked refreshes the cached per-level counts in t. It asks the server to count every level except the fullest,
// and derives that level's count from the stream's total.
func (d *Delays) recountLocked(ctx context.Context, q config.Queue, t *countCache, info *wire.StreamInfo) error {
	fullest := q.DefaultPriority
	if len(t.levels) == q.Levels {
		fullest = slices.Index(t.levels, slices.Max(t.levels))
	}
	visited, err := wire.Roughly(d.countMatching(ctx, q.Name, "*.*")) // messages with two subject tokens are not jobs
	if err != nil {
		return err
	}
	levels := make([]uint64, q.Levels)
	for level := range levels {
		if level == fullest {
			continue
		}
		for _, class := range classesOf(q, level) {
			n, err := wire.Roughly(d.countMatching(ctx, q.Name, "*."+class+".*.*"))
			if err != nil {
				return err
			}
			levels[level] += n
			visited += n
		}
	}
	levels[fullest] = info.State.Messages - min(visited, info.State.Messages)
	t.levels, t.defaultLevel = levels, q.DefaultPriority
	t.lastSeq, t.messages = info.State.LastSeq, info.State.Messages
	t.validUntil = time.Now().Add(time.Duration(visited) * cacheTimePerMessage)
	return nil
}

// VisitRetries calls visit with the priority level and the tenant of each retry that a framework has scheduled in the
// queue. It lists the delayed jobs, which costs about 2 ms per thousand, and can stop after 100,000 of them.
func (d *Delays) VisitRetries(ctx context.Context, q config.Queue, visit func(level int, key string)) error {
	return d.forEachListed(ctx, q.Name, "*.*.*.*", 1, func(job names.Delayed) {
		if names.IsRetryHandle(job.Handle) {
			key, _ := names.DecodeKey(job.Token) // the agent has encoded it
			visit(levelOf(q, job), key)
		}
	})
}

// CountOf returns the number of delayed jobs that the given tenant has in the queue.
func (d *Delays) CountOf(ctx context.Context, queue, key string) (uint64, error) {
	token, err := names.EncodeKey(key)
	if err != nil {
		return 0, err
	}
	n, err := d.countOf(ctx, queue, token)
	if errors.Is(err, wire.ErrStreamMissing) {
		return 0, nil
	}
	return n, err
}

func (d *Delays) countOf(ctx context.Context, queue, token string) (uint64, error) {
	return d.countMatching(ctx, queue, "*.*."+token+".*")
}

// countMatching returns how many subjects of the queue's delay stream match the filter. Pass the filter without the
// stream's subject prefix.
func (d *Delays) countMatching(ctx context.Context, queue, filter string) (uint64, error) {
	return d.Wire.CountSubjects(ctx, d.Names.DelayStream(queue), d.Names.DelayPrefix(queue)+filter)
}

// classesOf returns the priority tokens that appear in the subjects of a level's jobs. The default level has two such
// tokens, because jobs without a priority belong to it too.
func classesOf(q config.Queue, level int) []string {
	if level == q.DefaultPriority {
		return []string{names.Class(level), names.NoPriority}
	}
	return []string{names.Class(level)}
}
