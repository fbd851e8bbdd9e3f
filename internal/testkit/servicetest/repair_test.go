package servicetest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/records/stepstore"
	"github.com/fairlead/fairlead/internal/service/apierror"
	"github.com/fairlead/fairlead/internal/service/repair"
	"github.com/fairlead/fairlead/internal/testkit/servicetest"
)

// The ring drops the dead letter, and two sweeps follow, after the retry has read the letter.
func TestARetryBesideTheRingKeepsItsStepsOrQueuesNoJob(t *testing.T) {
	for _, c := range []struct {
		dropsFirst, all bool
		want            string // the retried jobs, the failures, and the steps of each new job
	}{
		{dropsFirst: true, all: true, want: "0 0 []"},
		{dropsFirst: true, want: "0 1 []"},
		{all: true, want: "1 0 [1]"},
		{want: "1 0 [1]"},
	} {
		servicetest.Run(t, "queues: [{name: q, fair_share: true, steps: true, dead_letters: {overflow: ring, min_age: 0s}}]", func(t *testing.T, f *servicetest.Fixture) {
			ctx, job := t.Context(), f.Start(broker.Publication{Key: "acme"})
			_, _, err := f.Steps.PutStep(ctx, job.Message, api.Step{Name: "pay", Value: []byte("1")})
			servicetest.Must(t, err)
			f.Settle(job, api.Reject)
			dropAndSweep := func() {
				_, err := f.Client.Dead.DropForRoom(ctx, *f.Queue, "acme", job.Message.Seq)
				servicetest.Must(t, err)
				for range 2 {
					servicetest.Must(t, f.Client.Steps("q").Sweep(ctx, stepstore.Holders{
						Ended: func(_ context.Context, seqs []uint64) (_, _ []uint64, _ error) { return seqs, nil, nil },
						Dead: func(ctx context.Context, key string) (map[uint64]bool, error) {
							return f.Client.Dead.SeqsOf(ctx, "q", key)
						},
					}))
				}
			}
			service := &repair.Service{
				Broker: f.Client, Queue: *f.Queue, BrokerError: apierror.Broker, PublishError: apierror.Broker,
				Stored:         func(r broker.Receipt) { f.Publisher.AnnounceStored("q", r, nil) },
				AskAboutFailed: func(context.Context, leader.FailedQuery) *leader.FailedAnswer { return nil },
				AwaitBackups:   func(context.Context) {},
				KeepSteps: func(ctx context.Context, d *deadletters.Letter) error {
					if c.dropsFirst {
						dropAndSweep()
					} else {
						defer dropAndSweep()
					}
					return f.Client.KeepSteps(ctx, d)
				},
			}
			request := api.DeadRetry{All: true}
			if !c.all {
				request = api.DeadRetry{Seqs: []uint64{job.Message.Seq}}
			}
			result, err := service.Retry(ctx, request, nil)
			servicetest.Must(t, err)
			time.Sleep(time.Second)
			var counts []int
			for _, heir := range f.Take("q") {
				steps, err := f.Steps.Steps(ctx, heir.Message)
				servicetest.Must(t, err)
				counts = append(counts, len(steps))
			}
			f.Want(fmt.Sprintf("%+v", c), c.want, result.Retried, len(result.Failed), counts)
		})
	}
}
