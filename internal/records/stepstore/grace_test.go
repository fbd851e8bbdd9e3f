package stepstore

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestASweepWaitsOnceAndOnlyForOutcomes(t *testing.T) {
	withStore(t, func(t *testing.T, s *Store, _ *bubble.NATS) {
		const jobs = 3 * maxParallelRequests
		for seq := range uint64(jobs) {
			put(t, s, job("a", seq+1), "draft", "1")
		}
		var signalling sync.Once
		h := Holders{
			Ended: func(ctx context.Context, seqs []uint64) (_, _ []uint64, err error) {
				signalling.Do(func() { // after the first scan
					for i := 0; i < len(seqs) && err == nil; i++ {
						_, _, err = s.Put(ctx, job("a", seqs[i]), api.Step{Name: "go", Signal: true, Value: []byte("2")})
					}
				})
				return seqs, nil, err
			},
			Dead: func(context.Context, string) (map[uint64]bool, error) { return map[uint64]bool{}, nil },
		}
		for _, want := range []struct {
			wait time.Duration
			left string
		}{{0, "go=2"}, {OutcomeGrace, ""}} {
			began := time.Now()
			swept := must(s.Collect(t.Context(), h))
			expect.Equal(t, "the sweep's duration", time.Since(began).Round(time.Second), want.wait)
			expect.Equal(t, "the reported wait", swept.Waited.Round(time.Second), want.wait)
			expect.Equal(t, "the swept jobs", swept.Deleted, jobs)
			expect.Equal(t, "a job's records", text(must(s.Read(t.Context(), job("a", 1)))), want.left)
		}
	})
}
