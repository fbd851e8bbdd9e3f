package stepstore

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// deadRing collects, during one sweep, what is needed to choose the dead letters whose steps must go. It is nil unless
// the dead letters are a ring, and its methods then do nothing.
type deadRing struct {
	drop    func(ctx context.Context, key string, seq uint64) (stays bool, err error)
	bytes   map[Owner]int64
	waiting map[uint64]bool // the failed jobs that wait to become dead letters

	mu   sync.Mutex
	dead []Owner // the owners whose steps only a dead letter keeps
	// unnoted lists the failed jobs whose steps are deleted, but whose notes have found no room.
	unnoted []Owner
}

func newDeadRing(h Holders) *deadRing {
	if h.DropDead == nil {
		return nil
	}
	return &deadRing{drop: h.DropDead, bytes: map[Owner]int64{}, waiting: map[uint64]bool{}}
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

func (r *deadRing) addWaiting(seqs []uint64) {
	for i := 0; r != nil && i < len(seqs); i++ {
		r.waiting[seqs[i]] = true
	}
}

func (r *deadRing) isWaiting(seq uint64) bool { return r != nil && r.waiting[seq] }

func (r *deadRing) addDead(o Owner) {
	if r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.dead = append(r.dead, o)
	}
}

// dropSurplus deletes the steps of the dead letters that [storage.Store.Surplus] chooses. It drops those letters too, or
// leaves a note if they are too young. ended lists the owners that no unfinished job needs. Those without a dead letter
// must already be deleted.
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
		drops.Go(func() error { return s.dropOwner(ctx, r, r.dead[i], ended[r.dead[i]], g, results) })
	}
	err = drops.Wait()
	_, lastTry := s.writeNotes(ctx, r.unnoted)
	return cmp.Or(err, lastTry)
}

// dropOwner deletes the steps that the given jobs have kept.
func (s *Store) dropOwner(ctx context.Context, r *deadRing, o Owner, seqs []uint64, g *grace, results *tally) error {
	var staying []Owner
	for _, seq := range seqs {
		stays, err := r.drop(ctx, o.Key, seq)
		if err != nil {
			return err
		}
		if stays || r.isWaiting(seq) {
			staying = append(staying, Owner{Key: o.Key, Seq: seq})
		}
	}
	unwritten, err := s.writeNotes(ctx, staying) // before the search for a hold: see the package comment
	if err != nil {
		return err
	}
	var own tally
	err = s.deleteUnlessRetried(ctx, o, seqs, g, &own)
	results.deleted.Add(own.deleted.Load())
	if own.held.Load() {
		results.held.Store(true)
	}
	if err != nil { // the steps may be gone, so the notes stay
		return err
	}
	if own.deleted.Load() == 0 {
		for _, job := range staying {
			err = cmp.Or(err, s.deleteNote(ctx, job, new(tally)))
		}
		return err
	}
	unwritten, err = s.writeNotes(ctx, unwritten)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unnoted = append(r.unnoted, unwritten...)
	return err
}
