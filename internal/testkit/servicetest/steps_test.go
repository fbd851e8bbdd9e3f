package servicetest_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/records/stepstore"
	"github.com/fairlead/fairlead/internal/testkit/servicetest"
)

const withSteps = "queues: [{name: q, fair_share: true, steps: true}]"

func TestStepsAreKeptOnlyForUnfinishedJobsAndDeadLetters(t *testing.T) {
	servicetest.Run(t, withSteps, func(t *testing.T, f *servicetest.Fixture) {
		jobs := map[string]delivery.Delivery{}
		for _, key := range []string{"acked", "cancelled", "dead", "running"} {
			jobs[key] = f.Start(broker.Publication{Key: key})
			_, _, err := f.Steps.PutStep(t.Context(), jobs[key].Message, api.Step{Name: "draft", Value: []byte("1")})
			servicetest.Must(t, err)
		}
		f.Settle(jobs["acked"], api.Ack)
		f.Settle(jobs["dead"], api.Reject)
		_, err := f.AskLeader(t.Context(), "q", leader.Do{Purge: &leader.Purge{Key: new("cancelled"), Cancel: true}})
		servicetest.Must(t, err)

		var leads atomic.Bool
		f.Go(func() { f.Steps.Sweep(f.Life, "q", func() (config.Queue, bool) { return *f.Queue, leads.Load() }) })
		for _, want := range []string{"[cancelled dead running]", "[dead running]"} {
			time.Sleep(25 * time.Second)
			kept := slices.DeleteFunc(slices.Sorted(maps.Keys(jobs)), func(key string) bool {
				stored, err := f.Client.Steps("q").Read(t.Context(), stepstore.OwnerOf(key, jobs[key].Message.Seq, jobs[key].Message.EnqueuedAt, ""))
				servicetest.Must(t, err)
				return len(stored) == 0
			})
			f.Want(fmt.Sprint("the jobs with steps, as the leader: ", leads.Swap(true)), want, kept)
		}
	})
}

func TestASenderAndAJobAgreeOnWhetherASignalCameInTime(t *testing.T) {
	servicetest.Run(t, withSteps, func(t *testing.T, f *servicetest.Fixture) {
		d := f.Start(broker.Publication{Key: "acme", ID: "job"})
		send := func(key, name, value string) error {
			_, err := f.Steps.Signal(t.Context(), f.Queue, &api.JobWait{ID: "job", Key: &key}, name, []byte(value))
			return err
		}
		wait := func(name string, timeout time.Duration) *api.SignalWait {
			w, err := f.Steps.WaitFor(t.Context(), d.Message, name, timeout)
			servicetest.Must(t, err)
			return w
		}
		servicetest.Must(t, send("acme", "early", "1"))
		wait("timely", 2*time.Second)
		wait("late", 2*time.Second)
		f.Want("the first timeout counts", "2s", time.Until(wait("late", time.Hour).Until).Round(time.Second))
		f.WantError(send("globex", "timely", "0"), api.CodeUnknownJob, "")
		servicetest.Must(t, errors.Join(send("acme", "timely", "2"), send("acme", "timely", "3")))
		time.Sleep(3 * time.Second)
		for name, want := range map[string]string{"early": "false 1", "timely": "false 2", "late": "true"} {
			w := wait(name, time.Hour)
			f.Want(name+": timed out, value", want, w.TimedOut, string(w.Value))
		}
		f.WantError(send("acme", "late", "4"), api.CodeWaitTimedOut, "")
	})
}
