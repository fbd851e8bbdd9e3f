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
	// shortRound is the duration below which a round is short enough to run under a hold, which postpones the leaders'
	// removals.
	shortRound = 2 * time.Second
	// maxUnheldRounds limits the rounds before the backup requests a hold. Such rounds continue only while they get
	// shorter.
	maxUnheldRounds = 6
	// The backup stops trying for an exact round after both maxHeldRounds and minHoldTime, or after both minHeldRounds
	// and maxHoldTime. It needs several rounds, because the first one under a hold still misses the messages that were
	// removed before the hold.
	maxHeldRounds, minHeldRounds = 8, 3
	minHoldTime, maxHoldTime     = 3 * time.Second, time.Minute
	// maxParallelStreams limits how many streams are copied concurrently.
	maxParallelStreams = 8
)

// stages lists the order in which a round copies the streams; the package comment explains why. The streams of one
// stage are copied concurrently.
var stages = [][]role{{roleJournal}, {roleBucket, roleSchedules, roleDead, roleDelayed}, {roleQueue}, {roleOther}}

// rounds copies an installation's streams repeatedly, until one round is exact, which means that it misses no message.
type rounds struct {
	in     *Installation
	folder folder
	all    copiers
	hold   *hold // nil until one is needed
}

// add creates a copier for each of the streams that does not have one yet.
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

// copy copies all streams into their files, and closes the files. It repeats rounds of copying to catch up with running
// agents, and copies the job histories last. It returns the names of the streams in which the last round missed
// messages.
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

// repeatUntilExact repeats rounds of copying until one round misses no message. A round misses the messages that are
// deleted before it reads them. So once the rounds are short or stop getting shorter, repeatUntilExact asks the queues'
// leaders to postpone deletions. If that does not help either, it gives up and returns the names of the streams with
// missed messages.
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
		// The first round also counts all gaps from before the backup. Copy the histories now, so that long ones do not
		// lengthen the later rounds.
		case round == 1:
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

// runRound copies the new messages of every stream except the job histories. It returns the names of the streams in
// which it missed messages. If it missed none, it returns the names of any streams that were created during the round.
// An empty result therefore means that the copy is complete.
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

// copyRoles concurrently copies the new messages of all streams that have one of the given roles.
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

// advice returns a text for the operator that gives the likely reason why every round missed messages.
func (r *rounds) advice() string {
	switch {
	case errors.Is(r.hold.err, nats.ErrPermissionViolation):
		return `This NATS user may not ask the agents to keep finished jobs: grant what "fairlead permissions --backup" lists`
	case r.hold.err != nil:
		return "The agents could not be asked to keep finished jobs: " + r.hold.err.Error()
	}
	return "The queue may be so full that its publishers need the capacity that finished jobs use. " +
		"Dead letters can also be removed by dead_letters.max_per_key. Raise the queue's limits, or back up at a quieter time"
}
