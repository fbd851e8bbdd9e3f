package stepstore

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// endedBatch is how many jobs one call of Holders.Ended asks about.
const endedBatch = 1024

// Holders tells a sweep which jobs still need their steps.
type Holders struct {
	// Ended returns those of the given jobs that have left the queue for good. A dead job must count as ended only once
	// its dead letter is stored.
	Ended func(ctx context.Context, seqs []uint64) ([]uint64, error)
	// Dead returns the sequences of the tenant's jobs that have a dead letter.
	Dead func(ctx context.Context, key string) (map[uint64]bool, error)
}

// claims lists the jobs that may need an owner's steps: the owner itself, and then its heirs.
type claims map[Owner][]uint64

// Sweep deletes the steps that belong neither to an unfinished job nor to a dead letter. The package comment explains
// the order of its checks. It reads the headers of the whole stream.
func (s *Store) Sweep(ctx context.Context, h Holders) error {
	all, err := s.scanClaims(ctx)
	if err != nil {
		return err
	}
	if err := all.dropUnfinished(ctx, h); err != nil {
		return err
	}
	byTenant := map[string][]Owner{}
	for o := range all {
		byTenant[o.Key] = append(byTenant[o.Key], o)
	}
	deletes, ctx := errgroup.WithContext(ctx)
	deletes.SetLimit(maxParallelRequests)
	for key, owners := range byTenant {
		deletes.Go(func() error {
			dead, err := h.Dead(ctx, key)
			for _, o := range owners {
				if err == nil && !slices.ContainsFunc(all[o], func(seq uint64) bool { return dead[seq] }) {
					err = s.deleteUnlessInherited(ctx, o, all[o])
				}
			}
			return err
		})
	}
	return deletes.Wait()
}

// scanClaims lists the owners of all stored steps. It may read from a replica that lags, so an heir can be missing.
func (s *Store) scanClaims(ctx context.Context) (claims, error) {
	if info, err := s.Wire.Info(ctx, s.stream(), "", 0); err != nil || info.State.Messages == 0 {
		return nil, err
	}
	all := claims{}
	keys := map[string]string{} // a key points into its subject, so keep only one subject for each tenant
	err := s.Wire.Scan(ctx, s.stream(), jetstream.ConsumerConfig{}, math.MaxInt, func(m *wire.Stored) {
		o, heir, ok := s.parseSubject(m.Subject)
		if !ok {
			return
		}
		if _, seen := keys[o.Key]; !seen {
			keys[o.Key] = o.Key
		}
		if o.Key = keys[o.Key]; all[o] == nil {
			all[o] = []uint64{o.Seq}
		}
		if heir > 0 {
			all[o] = append(all[o], heir)
		}
	})
	return all, err
}

// dropUnfinished removes the owners whose steps an unfinished job needs.
func (c claims) dropUnfinished(ctx context.Context, h Holders) error {
	ended := map[uint64]bool{}
	for batch := range slices.Chunk(slices.Concat(slices.Collect(maps.Values(c))...), endedBatch) {
		seqs, err := h.Ended(ctx, batch)
		if err != nil {
			return err
		}
		for _, seq := range seqs {
			ended[seq] = true
		}
	}
	maps.DeleteFunc(c, func(_ Owner, seqs []uint64) bool {
		return slices.ContainsFunc(seqs, func(seq uint64) bool { return !ended[seq] })
	})
	return nil
}

// deleteUnlessInherited deletes the owner's steps, unless it has an heir that is not among the given jobs. Such an heir
// comes from a dead letter that was retried during the sweep.
func (s *Store) deleteUnlessInherited(ctx context.Context, o Owner, checked []uint64) error {
	subjects, err := s.subjects(ctx, s.subject(heirToken, o.Key, o.Job(), "*"))
	if err != nil {
		return err
	}
	for _, subject := range subjects {
		if _, heir, ok := s.parseSubject(subject); ok && !slices.Contains(checked, heir) {
			return nil
		}
	}
	return s.Delete(ctx, o)
}
