package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"
)

const (
	// shortRound is the length of a round from which on a hold is short too.
	shortRound = 2 * time.Second
	// maxUnheldRounds bounds the rounds before the hold, which are done while they get shorter.
	maxUnheldRounds = 6
	// The search for an exact round ends after maxHeldRounds and minHoldTime, or after minHeldRounds and maxHoldTime. The first round
	// under a hold still misses what was removed before it.
	maxHeldRounds, minHeldRounds = 8, 3
	minHoldTime, maxHoldTime     = 3 * time.Second, time.Minute
	// maxParallelStreams bounds the streams that are read together.
	maxParallelStreams = 8
)

// stages is the order of a round; see the package comment. The streams of one stage are read together.
var stages = [][]role{{roleJournal}, {roleBucket, roleSchedules, roleDead, roleDelayed}, {roleQueue}, {roleOther}}

// rounds copies an installation's streams until a round is exact.
type rounds struct {
	in     *Installation
	folder folder
	all    copiers
	hold   *hold // nil until one is needed
}

// add begins to copy the streams that are not being copied yet.
func (r *rounds) add(ctx context.Context, streams []stream) error {
	for _, s := range streams {
		if r.isCopying(s.name) {
			continue
		}
		c, err := r.in.newCopier(ctx, r.folder, s)
		if err != nil {
			return fmt.Errorf("stream %s cannot be copied: %w", s.name, err)
		}
		r.all = append(r.all, c)
	}
	slices.SortStableFunc(r.all, func(a, b *copier) int { return cmp.Compare(a.role, b.role) })
	return nil
}

func (r *rounds) isCopying(stream string) bool {
	return slices.ContainsFunc(r.all, func(c *copier) bool { return c.name == stream })
}

// copy runs the rounds, and closes the files. It returns the streams in which the last round has missed messages.
func (r *rounds) copy(ctx context.Context) (inexact []string, err error) {
	inexact, err = r.repeatUntilExact(ctx)
	r.hold.release()
	if err != nil {
		return nil, err
	}
	last := []role{roleHistory}
	if len(inexact) > 0 { // a job that was missed may have become a dead letter
		last = append(last, roleDead)
	}
	err = r.copyRoles(ctx, last)
	for _, c := range r.all {
		err = errors.Join(err, c.out.Finish(), c.file.Close())
	}
	return inexact, err
}

// repeatUntilExact runs rounds until one is exact, or until a hold has not helped.
func (r *rounds) repeatUntilExact(ctx context.Context) (inexact []string, err error) {
	var previous time.Duration
	for round, held := 1, 0; ; round++ {
		began := time.Now()
		if inexact, err = r.runRound(ctx); err != nil || len(inexact) == 0 {
			return nil, err
		}
		took := time.Since(began)
		switch {
		case r.hold != nil:
			held++
			lasted := time.Since(r.hold.began)
			if held >= maxHeldRounds && lasted >= minHoldTime || held >= minHeldRounds && lasted >= maxHoldTime {
				return inexact, nil
			}
		case round == 1: // it finds every earlier gap. Long histories must not stretch the later rounds.
			err = r.copyRoles(ctx, []role{roleHistory})
		case took < shortRound || took > previous*3/4 || round == maxUnheldRounds:
			r.hold = r.in.requestHold(ctx)
		}
		if err != nil {
			return nil, err
		}
		previous = took
	}
}

// runRound reads what is new in every stream but the histories, and returns the streams in which it has missed messages.
func (r *rounds) runRound(ctx context.Context) (inexact []string, err error) {
	for _, roles := range stages {
		if err := r.copyRoles(ctx, roles); err != nil {
			return nil, err
		}
	}
	for _, c := range r.all {
		if c.missed > 0 && c.mustBeGapless() {
			inexact = append(inexact, c.name)
		}
	}
	if len(inexact) > 0 {
		return inexact, nil
	}
	// A job that has ended may have a successor in a stream that was created meanwhile.
	names, err := r.in.streamNames(ctx)
	inexact = slices.DeleteFunc(names, r.isCopying)
	if err != nil || len(inexact) == 0 {
		return nil, err
	}
	added, err := r.in.describeAll(ctx, inexact)
	if err != nil || len(added) == 0 {
		return nil, err
	}
	return inexact, r.add(ctx, added)
}

// copyRoles copies the new messages of the streams with some roles.
func (r *rounds) copyRoles(ctx context.Context, roles []role) error {
	passes, ctx := errgroup.WithContext(ctx)
	passes.SetLimit(maxParallelStreams)
	for _, c := range r.all {
		if slices.Contains(roles, c.role) {
			passes.Go(func() error { return c.copyNew(ctx) })
		}
	}
	return passes.Wait()
}

// advice says why no round was exact, as far as that is known.
func (r *rounds) advice() string {
	switch {
	case errors.Is(r.hold.err, nats.ErrPermissionViolation):
		return `This NATS user may not ask the agents to keep finished jobs: grant what "fairlead permissions --backup" lists`
	case r.hold.err != nil:
		return "The agents could not be asked to keep finished jobs: " + r.hold.err.Error()
	}
	return "An agent older than 0.6.0 may lead the queue, or the queue is so full that its publishers need the room of finished jobs. " +
		"Upgrade the agents, raise the queue's limits, or back up at a quieter time"
}
