package admin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/service/events"
	"github.com/fairlead/fairlead/internal/service/status"
	"github.com/fairlead/fairlead/internal/testkit/servicetest"
)

func withService(t *testing.T, settings string, test func(*testing.T, *servicetest.Fixture, *Service)) {
	t.Helper()
	servicetest.Run(t, "queues: [{name: q, "+settings+"}]", func(t *testing.T, f *servicetest.Fixture) {
		reporter := status.New(status.Parts{Node: f.Node})
		defer reporter.Overviews.Stop()
		test(t, f, New(f.Node, f.Publisher, reporter, events.New(f.Node), f.Steps))
	})
}

func TestAWeightComesFromTheOperatorThenTheConfigurationThenThePlan(t *testing.T) {
	const settings = "fair_share: {weights: {listed: 2}}, plans: {default: {in_flight: 1}, premium: {weight: 3}}"
	withService(t, settings, func(t *testing.T, f *servicetest.Fixture, svc *Service) {
		for _, c := range []struct {
			key, plan string
			override  config.Weight
			weight    float64
			from      string
		}{
			{"listed", "premium", 5000, 5, api.WeightOverride},
			{"listed", "premium", 0, 2, api.WeightConfig},
			{"other", "premium", 0, 3, api.WeightPlan},
			{"other", "", 0, 1, api.WeightMessages},
		} {
			_, err := svc.SetPlan(t.Context(), "q", c.key, c.plan)
			servicetest.Must(t, err)
			if w, err := svc.SetWeight(t.Context(), "q", c.key, c.override); err != nil || w.Weight != c.weight || w.From != c.from {
				t.Errorf("%+v: got %+v, %v", c, w, err)
			}
		}
	})
}

func TestAPurgeInPagesSparesNewerJobsAndOtherTenants(t *testing.T) {
	withService(t, "fair_share: true", func(t *testing.T, f *servicetest.Fixture, svc *Service) {
		for _, key := range []string{"acme", "globex", "acme", "acme"} {
			f.Publish(broker.Publication{Key: key})
		}
		until := uint64(0)
		for _, want := range []string{"2 true", "1 false", "0 false"} {
			page, err := svc.Purge(t.Context(), "q", "", new("acme"), 2, until)
			servicetest.Must(t, err)
			f.Want("removed, and more", want, page.Removed, page.More)
			until = page.Until
			f.Publish(broker.Publication{Key: "acme"})
		}
		rest, err := svc.Purge(t.Context(), "q", "", nil, 0, 0)
		servicetest.Must(t, err)
		f.Want("the rest", "4 false", rest.Removed, rest.More)
	})
}

func TestACancellationCountsDelayedRunningAndWaitingJobsTowardsItsLimit(t *testing.T) {
	withService(t, "fair_share: true", func(t *testing.T, f *servicetest.Fixture, svc *Service) {
		f.Start(broker.Publication{Key: "acme"})
		f.Publish(broker.Publication{Key: "acme"})
		for range 3 {
			f.Publish(broker.Publication{Key: "acme", At: time.Now().Add(time.Hour)})
		}
		request, running := api.CancelRequest{Key: new("acme"), Max: 2}, 0
		for _, want := range []string{"2 true", "2 true", "1 false"} {
			page, err := svc.Cancel(t.Context(), "q", request)
			servicetest.Must(t, err)
			f.Want("cancelled, and more", want, page.Waiting+page.Running, page.More)
			request.Until, running = page.Until, running+page.Running
		}
		f.Want("running jobs", "1", running)
	})
}

func TestWakeEndsOnlyTheSelectedBackoffs(t *testing.T) {
	withService(t, "fair_share: true, retry: {backoff: [1h]}", func(t *testing.T, f *servicetest.Fixture, svc *Service) {
		seqs := map[string]uint64{}
		for _, name := range []string{"a", "b", "c", "d", "e"} {
			d := f.Start(broker.Publication{Key: name, ID: name})
			seqs[name] = d.Message.Seq
			f.Settle(d, api.Nack)
		}
		f.Publish(broker.Publication{Key: "a", ID: "later", At: time.Now().Add(time.Hour)})
		for _, c := range []struct {
			request api.WakeRequest
			want    string // the count, and the note up to its advice
		}{
			{api.WakeRequest{Seq: seqs["b"]}, "1"},
			{api.WakeRequest{Seq: seqs["b"]}, "0 No selected job is in a backoff or a snooze."},
			{api.WakeRequest{ID: "d", Key: new("d")}, "1"},
			{api.WakeRequest{ID: "later", Key: new("a")}, "0 A delayed job is not woken"},
			{api.WakeRequest{Key: new("a")}, "1"},
			{api.WakeRequest{}, "2"},
		} {
			got, err := svc.Wake(t.Context(), "q", c.request)
			servicetest.Must(t, err)
			note, _, _ := strings.Cut(got.Note, ":")
			f.Want(fmt.Sprintf("%+v", c.request), c.want, got.Woken, note)
		}
	})
}

func TestEraseCountsAndRemovesEverythingOfOneTenant(t *testing.T) {
	withService(t, "fair_share: true, steps: true, history: 24h", func(t *testing.T, f *servicetest.Fixture, svc *Service) {
		for _, key := range []string{"acme", "globex"} {
			f.Settle(f.Start(broker.Publication{Key: key}), api.Reject)
			_, _, err := f.Steps.PutStep(t.Context(), f.Start(broker.Publication{Key: key}).Message, api.Step{Name: "draft", Value: []byte("1")})
			servicetest.Must(t, err)
			_, err = svc.Pause(t.Context(), "q", &key)
			servicetest.Must(t, err)
			f.Publish(broker.Publication{Key: key})
			f.Publish(broker.Publication{Key: key, At: time.Now().Add(time.Hour)})
		}
		done, err := svc.Erase(t.Context(), "q", "acme")
		servicetest.Must(t, err)
		f.Want("waiting, running, dead, steps, not overwritten", "2 1 1 1 false", done.Waiting, done.Running, done.Dead, done.Steps, done.NotOverwritten)
		f.Want("gone in", "24h1m0s", time.Until(done.GoneBy).Round(time.Minute))
		for key, want := range map[string]string{"acme": "0 0 0 false", "globex": "1 1 1 true"} {
			left, err := svc.Tenant(t.Context(), "q", key)
			servicetest.Must(t, err)
			f.Want(key+": waiting, delayed, dead, paused", want, left.Waiting, left.Delayed, left.Dead, left.Pause != nil)
		}
	})
}
