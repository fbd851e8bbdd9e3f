package delays

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

const (
	// countByListMax is the number of messages up to which one list is the cheapest way to count.
	countByListMax = 256
	// cacheTimePerMessage is how long, for each message that the server had to visit, a count serves although the stream has changed.
	cacheTimePerMessage = 50 * time.Microsecond
)

// countCache is the last count of a large delay stream.
type countCache struct {
	mu sync.Mutex // held while counting, so that those who ask together share one count

	levels            []uint64
	defaultLevel      int
	lastSeq, messages uint64 // of the stream
	validUntil        time.Time
}

// Counts counts the delayed messages of a queue by the level that they would be served at now. Among many, the count can be a second
// old for each 20,000 messages outside the fullest level, and messages of levels that the queue no longer has count for the fullest.
func (d *Delays) Counts(ctx context.Context, q config.Queue) ([]uint64, error) {
	counts := make([]uint64, q.Levels)
	info, err := wire.Roughly(d.Wire.Info(ctx, d.Names.DelayStream(q.Name), "", 0))
	if errors.Is(err, wire.ErrStreamMissing) {
		return counts, nil // then there are none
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

// recountLocked has the server count all levels but the fullest, which is what remains of the stream's total.
func (d *Delays) recountLocked(ctx context.Context, q config.Queue, t *countCache, info *wire.StreamInfo) error {
	fullest := q.DefaultPriority
	if len(t.levels) == q.Levels {
		fullest = slices.Index(t.levels, slices.Max(t.levels))
	}
	visited, err := wire.Roughly(d.countMatching(ctx, q.Name, "*.*")) // markers, which are no messages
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

// CountOf counts the delayed messages of one tenant.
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

// countMatching counts the subjects under a filter.
func (d *Delays) countMatching(ctx context.Context, queue, filter string) (uint64, error) {
	return d.Wire.CountSubjects(ctx, d.Names.DelayStream(queue), d.Names.DelayPrefix(queue)+filter)
}

// classesOf returns the class tokens that name a level.
func classesOf(q config.Queue, level int) []string {
	if level == q.DefaultPriority {
		return []string{names.Class(level), names.NoPriority}
	}
	return []string{names.Class(level)}
}
