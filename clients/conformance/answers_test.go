package conformance

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// These cases test an agent's answers rather than a client. The real agent passes them here, and the fakes in TestFakes.
func TestAnswersOfTheRealAgent(t *testing.T) {
	t.Parallel()
	lines := [2]string{", storage: {type: memory}, priority_levels: [high, low], fair_share: true" + withSteps + twoAttempts}
	a := newAgent(t, "", map[string][2]string{"ids": lines, "options": lines, "endings": lines})
	for queue, run := range map[string]func(*scene){"ids": repeatedIDs, "options": badOptions, "endings": endings} {
		t.Run(queue, func(t *testing.T) { run(&scene{t, programs[0], a, queue}) })
	}
}

func repeatedIDs(s *scene) {
	type job = client.Message
	for _, c := range []struct {
		id            string
		first, second job
		duplicate     bool
		unfinished    int
	}{
		{"plain", job{}, job{}, true, 1},
		{"two tenants", job{Key: "a"}, job{Key: "b"}, false, 2},
		{"both delayed", job{Delay: time.Hour}, job{Delay: time.Hour}, true, 1},
		{"one delayed", job{Delay: time.Hour}, job{}, false, 2},
		{"one at a time of day", job{}, job{At: time.Now().Add(time.Hour)}, false, 2},
		{"window, first delayed", job{Delay: time.Hour, Dedup: api.DedupWindow}, job{Dedup: api.DedupWindow}, true, 1},
		{"unfinished, second delayed", job{Dedup: api.DedupUnfinished}, job{Delay: time.Hour, Dedup: api.DedupUnfinished}, true, 1},
		{"replaced", job{Replace: "true"}, job{Replace: "true"}, false, 1},
		{"debounced", job{Replace: "true", Delay: time.Hour}, job{Replace: "true", Delay: time.Hour}, false, 1},
	} {
		c.first.ID, c.second.ID = c.id, c.id
		_, firstErr := s.app.Publish(s.Context(), s.queue, c.first)
		second, err := s.app.Publish(s.Context(), s.queue, c.second)
		if err := errors.Join(firstErr, err); err != nil || second.Duplicate != c.duplicate {
			s.Errorf("%s: the second publish returned %+v and %v, want duplicate to be %t", c.id, second, err, c.duplicate)
			continue
		}
		await(s.T, fmt.Sprintf("%s: %d unfinished jobs", c.id, c.unfinished), func() bool {
			return len(slices.DeleteFunc(s.jobs(api.JobQuery{ID: c.id}), func(j api.Job) bool { return j.State.Ended() })) == c.unfinished
		})
	}
}

// The real agent also refuses replace without an id. The fakes accept it, so that apps' tests that send it keep passing.
func badOptions(s *scene) {
	for name, c := range map[string]struct {
		job  client.Message
		want api.Code
	}{
		"a level that is too low":  {client.Message{Priority: "2"}, api.CodePriority},
		"a cost that is too high":  {client.Message{Cost: api.MaxCost + 1}, api.CodeBadRequest},
		"a kind that is too long":  {client.Message{Kind: strings.Repeat("k", api.MaxKind+1)}, api.CodeInvalidHeader},
		"an unknown dedup":         {client.Message{ID: "a", Dedup: "always"}, api.CodeBadRequest},
		"unfinished without an id": {client.Message{Dedup: api.DedupUnfinished}, api.CodeBadRequest},
	} {
		_, err := s.app.Publish(s.Context(), s.queue, c.job)
		if refusal, ok := errors.AsType[*api.Error](err); !ok || refusal.Code != c.want {
			s.Errorf("%s: got %#v, want %s", name, err, c.want)
		}
	}
}

func endings(s *scene) {
	s.worker(1)
	for payload, want := range map[string]string{
		quick:                            `done "" in attempt 1, with 1 listed`,
		`{"fail":"once"}`:                `done "" in attempt 2, with 2 listed`,
		`{"fail":"error"}`:               `dead "max_attempts" in attempt 2, with 2 listed`,
		`{"fail":"reject"}`:              `dead "rejected" in attempt 1, with 1 listed`,
		`{"fail":"snooze","after_ms":1}`: `done "" in attempt 1, with 1 listed`,
		`{"steps":[{"name":"nap","sleep_ms":50}]}`: `done "" in attempt 1, with 1 listed`,
	} {
		job := s.result(s.T, s.queue, payload)
		if got := fmt.Sprintf("%s %q in attempt %d, with %d listed", job.State, job.Reason, job.Attempt, len(job.Attempts)); got != want {
			s.Errorf("the job %s is %s, want %s", payload, got, want)
		}
	}
}
