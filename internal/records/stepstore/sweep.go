package stepstore

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// endedBatch is how many jobs one call of Holders.Ended asks about.
const endedBatch = 1024

// maxDamageProbes is how many of the messages that a failed scan has missed are read, to tell damage from other causes.
const maxDamageProbes = 16

// Holders tells a sweep which jobs still need their steps.
type Holders struct {
	// Ended returns those of the given jobs that have left the queue for good. A dead job must count as ended only once
	// its dead letter is stored.
	// failed lists those that have failed for good, and wait to become dead letters.
	Ended func(ctx context.Context, seqs []uint64) (ended, failed []uint64, err error)
	// Dead returns the sequences of the tenant's jobs that have a dead letter.
	Dead func(ctx context.Context, key string) (map[uint64]bool, error)
	// DropDead drops the dead letter of the tenant's job seq, if it has one, unless it is so young that it stays. It is nil
	// unless the dead letters are a ring.
	DropDead func(ctx context.Context, key string, seq uint64) (stays bool, err error)
}

// claims lists the jobs that may need an owner's steps: the owner itself, and then its heirs.
type claims map[Owner][]uint64

// Swept is the result of a sweep.
type Swept struct {
	Deleted int  // the jobs whose steps were no longer needed, and are gone now
	Damaged bool // the server counts a message that it cannot read
	Held    bool // a retry holds steps that nothing else needs, so a later sweep may delete them
	Reserve bool // the stream has a reserve

	Waited time.Duration // the part of the sweep that was spent waiting for [OutcomeGrace]
}

// tally collects the results of a sweep's concurrent deletions; see [Swept].
type tally struct {
	deleted atomic.Int64
	held    atomic.Bool
}

// Sweep is like [Store.Collect], but returns only the error.
func (s *Store) Sweep(ctx context.Context, h Holders) error {
	_, err := s.Collect(ctx, h)
	return err
}

// Collect deletes the steps that belong neither to an unfinished job nor to a dead letter. The package comment explains
// the order of its checks. It reads the headers of the whole stream.
func (s *Store) Collect(ctx context.Context, h Holders) (swept Swept, err error) {
	ring, g := newDeadRing(h), &grace{hasOutcome: map[Owner]bool{}}
	all, err := s.scanClaims(ctx, &swept, ring, g)
	if err != nil {
		return swept, err
	}
	if err := all.dropUnfinished(ctx, h, ring); err != nil {
		return swept, err
	}
	g.begin()
	byTenant := map[string][]Owner{}
	for o := range all {
		byTenant[o.Key] = append(byTenant[o.Key], o)
	}
	var results tally
	reads, readCtx := errgroup.WithContext(ctx)
	deletes, deleteCtx := errgroup.WithContext(ctx)
	reads.SetLimit(maxParallelRequests)
	deletes.SetLimit(maxParallelRequests)
	for key, owners := range byTenant {
		reads.Go(func() error {
			dead, err := h.Dead(readCtx, key)
			for _, o := range owners {
				switch kept := err != nil || slices.ContainsFunc(all[o], func(seq uint64) bool { return dead[seq] || ring.isWaiting(seq) }); {
				case kept && o.isNote():
				case kept:
					ring.addDead(o)
				case o.isNote():
					deletes.Go(func() error { return s.deleteNote(deleteCtx, o, &results) })
				default:
					deletes.Go(func() error { return s.deleteUnlessRetried(deleteCtx, o, all[o], g, &results) })
				}
			}
			return err
		})
	}
	err = reads.Wait()
	err = cmp.Or(deletes.Wait(), err)
	if err == nil {
		err = s.dropSurplus(ctx, ring, all, g, &results)
	}
	swept.Deleted, swept.Held, swept.Waited = int(results.deleted.Load()), results.held.Load(), g.waited
	return swept, err
}

// scanClaims lists the owners of all stored steps. It may read from a replica that lags, so an heir can be missing.
func (s *Store) scanClaims(ctx context.Context, swept *Swept, ring *deadRing, g *grace) (claims, error) {
	all := claims{}
	keys := map[string]string{} // a key points into its subject, so keep only one subject for each tenant
	damaged, err := s.eachMessage(ctx, func(m *wire.Stored) {
		a, ok := s.parseSubject(m.Subject)
		if !ok {
			a.owner, ok = s.parseNote(m.Subject)
		}
		if !ok {
			swept.Reserve = swept.Reserve || strings.HasPrefix(m.Subject, s.reserveSubject(""))
			return
		}
		o := a.owner
		if _, seen := keys[o.Key]; !seen {
			keys[o.Key] = o.Key
		}
		if o.Key = keys[o.Key]; all[o] == nil {
			all[o] = []uint64{o.Seq}
		}
		ring.addBytes(o, scannedSize(m))
		g.note(o, m)
		if a.kind == heirToken {
			all[o] = append(all[o], a.seq)
		}
	})
	swept.Damaged = damaged
	return all, err
}

// eachMessage calls f with each message, without its body. It reads the messages' headers, because that costs the server
// less than a list of all subjects. A damaged message can make that scan fail. The list then supplies the rest, which have
// only their subjects.
func (s *Store) eachMessage(ctx context.Context, f func(*wire.Stored)) (damaged bool, err error) {
	if info, err := s.Wire.Info(ctx, s.stream(), "", 0); err != nil || info.State.Messages == 0 {
		return false, err
	}
	seed, scanned := maphash.MakeSeed(), []uint64(nil) // hashes take a tenth of the memory of subjects
	err = s.Wire.Scan(ctx, s.stream(), jetstream.ConsumerConfig{}, math.MaxInt, func(m *wire.Stored) {
		scanned = append(scanned, maphash.String(seed, m.Subject))
		f(m)
	})
	if err == nil {
		return false, nil
	}
	subjects, err := s.subjects(ctx, s.Names.StepPrefix(s.Queue)+">")
	slices.Sort(scanned)
	probes := 0
	for _, subject := range subjects {
		if _, found := slices.BinarySearch(scanned, maphash.String(seed, subject)); found {
			continue
		}
		f(&wire.Stored{Subject: subject})
		if !damaged && probes < maxDamageProbes {
			_, unread := s.Wire.Read(ctx, s.stream(), wire.Look{Last: subject})
			damaged, probes = errors.Is(unread, wire.ErrUnreadable), probes+1
		}
	}
	return damaged, err
}

// dropUnfinished removes the owners whose steps an unfinished job needs. In a ring, a failed job that waits for room counts
// as a dead letter.
func (c claims) dropUnfinished(ctx context.Context, h Holders, ring *deadRing) error {
	ended := map[uint64]bool{}
	for batch := range slices.Chunk(slices.Concat(slices.Collect(maps.Values(c))...), endedBatch) {
		seqs, failed, err := h.Ended(ctx, batch)
		if err != nil {
			return err
		}
		for _, seq := range seqs {
			ended[seq] = true
		}
		ring.addWaiting(failed)
	}
	maps.DeleteFunc(c, func(_ Owner, seqs []uint64) bool {
		return slices.ContainsFunc(seqs, func(seq uint64) bool { return !ended[seq] && !ring.isWaiting(seq) })
	})
	return nil
}

// deleteUnlessRetried deletes the steps of an owner whose dead letters are gone, unless a retry needs them. That retry
// either holds them, or has recorded an heir that is not among the given jobs. The owner counts as deleted if this call or
// another one has freed space. The server does not delete a damaged message.
func (s *Store) deleteUnlessRetried(ctx context.Context, o Owner, checked []uint64, g *grace, results *tally) error {
	filter := s.subject("*", o.Key, o.Job(), "*")
	subjects, err := s.subjects(ctx, filter)
	if err != nil {
		return err
	}
	if len(subjects) == 0 {
		results.deleted.Add(1)
		return nil
	}
	for _, subject := range subjects {
		if a, ok := s.parseSubject(subject); ok && a.kind == heirToken && !slices.Contains(checked, a.seq) {
			return nil
		}
	}
	if held, err := s.isHeld(ctx, subjects); held || err != nil {
		results.held.Store(true)
		return err
	}
	if g.protects(o) {
		if err := g.wait(ctx); err != nil {
			return err
		}
		return s.deleteUnlessRetried(ctx, o, checked, g, results) // with a new list
	}
	purged, err := s.Wire.Purge(ctx, s.stream(), g.limit(), filter)
	if purged > 0 {
		results.deleted.Add(1)
	}
	return err
}
