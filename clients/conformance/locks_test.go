package conformance

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// oddLock would change if a client encoded it twice, or not at all.
const oddLock = "Bericht für 100% & a+b/%41"

func TestLocks(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "a lock blocks its jobs, and names its holder", run: lockBlocks},
		{name: "batches and schedules have locks", queue: ", limits: {max_schedules_per_key: 1}", run: lockInBatchesAndSchedules},
		{name: "a bad lock is refused", run: badLocks},
	})
}

func lockBlocks(s *scene) {
	const long = `{"ms":600000}`
	sent := s.send(payload{Data: []byte(long), Lock: oddLock}, payload{Data: []byte(quick), Lock: oddLock}, payload{Data: []byte(long), Lock: "other", LockLimit: 5})
	w := s.worker(3)
	w.await(2, "start")
	if got, want := s.run("locks", s.queue), fmt.Sprintf("%s 1 0\n%[1]s 1 %d\nother 5 0\n", oddLock, sent[0].Seq); got != want {
		s.Errorf("it listed %q, want %q", got, want)
	}
	for _, seq := range []uint64{sent[0].Seq, sent[2].Seq} {
		if _, err := s.admin.CancelJob(s.Context(), s.queue, client.JobRef{Seq: seq}); err != nil {
			s.Fatal(err)
		}
	}
	var got []string
	for _, e := range w.await(3, "start") {
		got = append(got, fmt.Sprint(1+e.Seq-sent[0].Seq, " ", e.Lock, " ", e.LockLimit))
	}
	slices.Sort(got[:2])
	if want := []string{"1 " + oddLock + " 1", "3 other 5", "2 " + oddLock + " 1"}; !slices.Equal(got, want) {
		s.Errorf("the jobs started as %q, want %q", got, want)
	}
}

func lockInBatchesAndSchedules(s *scene) {
	s.run("lock", s.queue, oddLock)
	s.holds(s.T, s.queue, 2)
	if got, want := s.run("locks", s.queue), oddLock+" 2 0\n"+oddLock+" 3 0\n"; got != want {
		s.Errorf("it listed %q, want %q", got, want)
	}
}

func badLocks(s *scene) {
	answers := s.send(
		payload{Data: []byte(quick), Lock: strings.Repeat("é", 129)}, payload{Data: []byte(quick), LockLimit: 2},
		payload{Data: []byte(quick), Lock: "a", LockLimit: -1}, payload{Data: []byte(quick), Lock: strings.Repeat("é", 128)},
	)
	refused := answer{Error: string(api.CodeBadRequest)}
	if want := []answer{refused, refused, refused, {Seq: max(answers[3].Seq, 1)}}; !slices.Equal(answers, want) {
		s.Errorf("the answers are %+v, want %+v", answers, want)
	}
}

// addLocked is the command "lock" of the Go program.
func addLocked(ctx context.Context, queue, name string) error {
	socket, err := client.ParseSocket(os.Getenv("FAIRLEAD_SOCKET"))
	if err != nil {
		return err
	}
	c := client.New(socket)
	defer c.Close()
	line := strings.NewReader(fmt.Sprintf(`{"data":"","lock":%q,"lock_limit":2}`, name))
	if err := c.PublishBatch(ctx, queue, line, func(client.BatchLine) error { return nil }); err != nil {
		return err
	}
	_, err = client.Schedule(ctx, queue, "tick", client.When{Every: time.Second}, client.Message{Dedup: client.DedupUnfinished, Lock: name, LockLimit: 3})
	return err
}

// listLocks is the command "locks" of the Go program.
func listLocks(ctx context.Context, queue string) error {
	page, err := client.Jobs(ctx, queue, api.JobQuery{})
	if err != nil {
		return err
	}
	for _, job := range page.Jobs {
		fmt.Println(job.Lock, max(job.LockLimit, 1), cmp.Or(job.HeldBack, &api.HeldBack{}).Holder)
	}
	return nil
}
