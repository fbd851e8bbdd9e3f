package stepstore

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/storage"
)

// deadRing collects, during one sweep, what is needed to choose the dead letters whose steps must go. It is nil unless
// the dead letters are a ring, and its methods then do nothing.
type deadRing struct {
	drop  func(ctx context.Context, key string, seq uint64) error
	bytes map[Owner]int64

	mu   sync.Mutex
	dead []Owner // the owners whose steps only a dead letter keeps
}

func newDeadRing(h Holders) *deadRing {
	if h.DropDead == nil {
		return nil
	}
	return &deadRing{drop: h.DropDead, bytes: map[Owner]int64{}}
}

// scannedSize returns about how many bytes a message takes, of which a scan has read only the headers.
func scannedSize(m *wire.Stored) int {
	body, _ := strconv.Atoi(m.Header.Get(nats.MsgSize))
	return (&nats.Msg{Subject: m.Subject, Header: m.Header}).Size() + max(body, len(m.Data))
}

func (r *deadRing) addBytes(o Owner, size int) {
	if r != nil {
		r.bytes[o] += int64(size)
	}
}

func (r *deadRing) addDead(o Owner) {
	if r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.dead = append(r.dead, o)
	}
}

// dropSurplus drops the dead letters that [storage.Store.Surplus] chooses, and deletes their steps. ended lists the
// owners that no unfinished job needs. Those without a dead letter must already be deleted.
func (s *Store) dropSurplus(ctx context.Context, r *deadRing, ended claims, g *grace, results *tally) error {
	if r == nil || len(r.dead) == 0 {
		return nil
	}
	space, err := s.Space(ctx)
	if err != nil {
		return err
	}
	slices.SortFunc(r.dead, func(a, b Owner) int { return cmp.Compare(slices.Max(ended[a]), slices.Max(ended[b])) })
	dead, held := make([]storage.DeadSteps, len(r.dead)), map[string]int64{}
	for i, o := range r.dead {
		dead[i] = storage.DeadSteps{Key: o.Key, Bytes: r.bytes[o]}
		held[o.Key] += r.bytes[o]
	}
	for o, bytes := range r.bytes {
		if ended[o] == nil {
			held[o.Key] += bytes
		}
	}
	var drops errgroup.Group
	drops.SetLimit(maxParallelRequests)
	for i, isSurplus := range space.Surplus(dead, held) {
		if !isSurplus {
			continue
		}
		drops.Go(func() error {
			o := r.dead[i]
			for _, seq := range ended[o] {
				if err := r.drop(ctx, o.Key, seq); err != nil {
					return err
				}
			}
			return s.deleteUnlessRetried(ctx, o, ended[o], g, results)
		})
	}
	return drops.Wait()
}
