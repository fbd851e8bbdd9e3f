package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/leader"
)

func TestAskRetriesThroughAFailoverAndNotesLostAnswers(t *testing.T) {
	refused := errors.New("no leader")
	for _, c := range []struct {
		failure  error
		lasts    time.Duration
		ok, lost bool
	}{{refused, 0, true, false}, {refused, time.Second, true, false}, {leader.ErrAnswerLost, time.Second, true, true}, {refused, time.Hour, false, false}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, lost := TrackLostAnswers(t.Context())
			_, ok := new(leaderCaller).Ask(ctx, func(context.Context, leader.Do) (*leader.Answer, error) {
				if time.Since(began) < c.lasts {
					return nil, c.failure
				}
				return &leader.Answer{}, nil
			}, leader.Do{})
			if ok != c.ok || lost.Load() != c.lost || time.Since(began) != min(c.lasts, 4*time.Second) {
				t.Errorf("%+v: ok %t and lost %t after %v", c, ok, lost.Load(), time.Since(began))
			}
		})
	}
}

func TestThousandsOfCallsRetryAboutOnceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const calls = 2000
		var caller leaderCaller
		var tries, answered atomic.Int64
		var all sync.WaitGroup
		leaderAt := time.Now().Add(2 * time.Second)
		for range calls {
			all.Go(func() {
				_, ok := caller.Ask(t.Context(), func(context.Context, leader.Do) (*leader.Answer, error) {
					if tries.Add(1); time.Now().Before(leaderAt) {
						return nil, leader.ErrNoAnswer
					}
					return &leader.Answer{}, nil
				}, leader.Do{})
				if ok {
					answered.Add(1)
				}
			})
		}
		all.Wait()
		if answered.Load() != calls || tries.Load() > 5*calls {
			t.Errorf("%d of %d calls were answered, after %d tries", answered.Load(), calls, tries.Load())
		}
	})
}

func TestPurgeAddsUpItsBatches(t *testing.T) {
	gone := errors.New("the leader is gone")
	more, last := leader.Answer{Removed: 2, Running: 1, Next: 5, Until: 9}, leader.Answer{Removed: 1, Until: 9}
	for name, c := range map[string]struct {
		purge    leader.Purge
		answers  []leader.Answer // the leader is gone after these
		requests string          // From-Until/Most
		removed  int
		err      error
	}{
		"to the end":   {leader.Purge{}, []leader.Answer{more, last}, "[0-0/0 5-9/0]", 3, nil},
		"to the limit": {leader.Purge{Most: 6}, []leader.Answer{more, more}, "[0-0/6 5-9/3]", 4, nil},
		"interrupted":  {leader.Purge{}, []leader.Answer{more}, "[0-0/0 5-9/0]", 2, gone},
	} {
		var requests []string
		total, err := Purge(t.Context(), func(_ context.Context, d leader.Do) (*leader.Answer, error) {
			p := d.Purge
			requests = append(requests, fmt.Sprintf("%d-%d/%d", p.From, p.Until, p.Most))
			if len(requests) > len(c.answers) {
				return nil, gone
			}
			return &c.answers[len(requests)-1], nil
		}, c.purge)
		if fmt.Sprint(requests) != c.requests || total.Removed != c.removed || total.Until != 9 || !errors.Is(err, c.err) {
			t.Errorf("%s: requests %v, %d removed until %d, error %v", name, requests, total.Removed, total.Until, err)
		}
	}
}
