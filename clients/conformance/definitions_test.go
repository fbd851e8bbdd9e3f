package conformance

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// exportPrograms define the kind "export" in the queue that is their argument, with three attempts and a backoff of a
// millisecond. They set the schedule "leap", publish a batch with the ids "a" and "b", and then fail every job.
var exportPrograms = map[string][2]string{
	"python": {"python3", "testdata/export.py"},
	"node":   {"node", "testdata/export.mjs"},
}

func (s *scene) startExports() {
	s.Helper()
	if command, ok := exportPrograms[s.name]; ok {
		testbinary.Start(s.T, s.name, typedCommand(s.Context(), s.socket, command[0], command[1], s.queue))
		return
	}
	job := client.DefineJob[string, any](s.queue, "export").WithClient(s.app).WithRetry(client.Retry{MaxAttempts: 3, Backoff: []time.Duration{time.Millisecond}})
	_, scheduleErr := job.Schedule(s.Context(), "leap", client.When{Cron: "0 0 29 2 *"}, "ü", client.Message{Key: "acme"})
	_, batchErr := job.PublishBatch(s.Context(), []client.BatchJob[string]{
		{Payload: "ü", Options: client.Message{Key: "a&b", ID: "a"}}, {Payload: "ü", Options: client.Message{Key: "a&b", ID: "b"}},
	})
	if err := errors.Join(scheduleErr, batchErr); err != nil {
		s.Fatal(err)
	}
	var working sync.WaitGroup
	s.Cleanup(working.Wait)
	ctx := s.Context()
	working.Go(func() {
		_ = s.app.Work(ctx, s.queue, 1, job.Handle(func(_ context.Context, _ *client.Message, text string) (any, error) {
			return nil, errors.New("cannot export " + text)
		}))
	})
}

// The queue's backoff is an hour, so the jobs end only if the definition's backoff applies.
func TestADefinitionRetriesBatchesAndSchedules(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	for _, p := range programs {
		if p.work != "work" || p.name == "ruby" { // Ruby has Active Job instead
			continue
		}
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			p.check(t)
			const settings = ", history: 1h, limits: {max_schedules_per_key: 1}, retry: {backoff: [1h], max_attempts: "
			a := newAgent(t, "", map[string][2]string{"many": {settings + "12}"}, "two": {settings + "2}"}})
			(&scene{t, p, a, "many"}).expectFailedExports(3, "rejected")
			(&scene{t, p, a, "two"}).expectFailedExports(2, "max_attempts")
		})
	}
}

func (s *scene) expectFailedExports(attempts int, reason string) {
	s.Helper()
	s.startExports()
	await(s.T, "both jobs are dead", func() bool { return len(s.jobs(api.JobQuery{State: api.JobDead})) == 2 })
	for _, id := range []string{"a", "b"} {
		job, err := s.app.Job(s.Context(), s.queue, client.JobRef{ID: id, Key: new("a&b")})
		if err != nil || job.Attempt != attempts || job.Reason != reason || !strings.Contains(job.Attempts[len(job.Attempts)-1].Error, "cannot export ü") {
			s.Errorf("%+v, %v; want %d attempts and the reason %s", job, err, attempts, reason)
		}
	}
	tick, err := s.admin.RunSchedule(s.Context(), s.queue, "leap", "acme")
	if err != nil {
		s.Fatal(err)
	}
	if job := s.jobWhen(tick.Seq, "the scheduled job ends", func(job *api.Job) bool { return job.State.Ended() }); job.Kind != "export" ||
		!strings.Contains(job.Attempts[len(job.Attempts)-1].Error, "cannot export ü") {
		s.Errorf("the scheduled job is %+v", job)
	}
}

// Go derives the lines of a typed batch from the headers of a publish.
func TestAGoBatchHasTheOptionsOfAPublish(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	const settings = ", priority_levels: [high, low], fair_share: true, plans: {gold: {}}"
	a := newAgent(t, "", map[string][2]string{"single": {settings}, "batch": {settings}})
	for _, options := range []client.Message{
		{Key: "a&ü%", Priority: "low", ID: "ü", Lock: "a b/ü", LockLimit: 2, Dedup: client.DedupUnfinished, Cost: client.ZeroCost, Weight: "1.5", Plan: "gold"},
		{ID: "headers", Headers: map[string]string{"Key": "x", "empty": "", "tracestate": "a=b"}, Timeout: time.Minute, TTL: time.Hour, Compress: "gzip"},
		{ID: "at", At: time.Now().Add(time.Hour).Truncate(time.Second), Replace: "true"},
	} {
		_, err := client.DefineJob[int, any]("single", "k").WithClient(a.app).Publish(t.Context(), 17, options)
		results, batchErr := client.DefineJob[int, any]("batch", "k").WithClient(a.app).PublishBatch(t.Context(), []client.BatchJob[int]{{Payload: 17, Options: options}})
		if err := errors.Join(err, batchErr); err != nil || results[0].Error != nil {
			t.Fatal(err, results)
		}
		var stored [2]api.Job
		for i, queue := range []string{"single", "batch"} {
			job, err := a.app.JobWithPayload(t.Context(), queue, client.JobRef{ID: options.ID, Key: &options.Key})
			if err != nil {
				t.Fatal(err)
			}
			job.Queue, job.Seq, job.Delayed, job.EnqueuedAt = "", 0, "", time.Time{}
			stored[i] = *job
		}
		if !reflect.DeepEqual(stored[0], stored[1]) {
			t.Errorf("a publish stores\n%+v\nbut a batch stores\n%+v", stored[0], stored[1])
		}
	}
}
