package conformance

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

func TestDeclaredSlots(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "concurrency 50 runs 50", capsule: noCapsule, run: func(s *scene) { s.fill(50) }},
		{name: "a configured limit holds", capsule: ", concurrency: 12", run: limited},
	})
}

// fill gives a worker with a concurrency of 50 more jobs than that, and expects so many of them to run.
func (s *scene) fill(want int) *worker {
	s.Helper()
	s.put(slices.Repeat([]string{slow}, 60)...)
	w := s.worker(50)
	w.await(want, "start")
	if q, err := s.app.Queue(s.Context(), s.queue, 0); err != nil || q.InFlight != uint64(want) {
		s.Errorf("%+v, %v; want %d in flight", q, err, want)
	}
	return w
}

func limited(s *scene) {
	w := s.fill(12)
	await(s.T, "a warning that names the setting", func() bool { return strings.Contains(w.errs.String(), "capsules[].concurrency") })
}

const onDisk = ", storage: {type: file}"

// A handler that outlives its session, its lease or its job still uses a slot.
func TestSlotsOfHandlersThatGoOn(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "slots after a restart", queue: onDisk, capsule: ", lease: 3s", run: restartedBeside(3), pool: true},
		{name: "no slot after a restart", queue: onDisk, capsule: ", lease: 3s", run: restartedBeside(2), pool: true},
		{name: "slots after a cancel", queue: ", fair_share: {enabled: true, spare_slots: true}", capsule: ", lease: 2s", run: cancelledBeside},
	})
}

// awaitSlots waits until the worker's sessions declare so many slots.
func (s *scene) awaitSlots(want int) {
	s.Helper()
	await(s.T, fmt.Sprint("the worker declares ", want, " slots"), func() bool {
		list, err := s.admin.Workers(s.Context())
		return err == nil && slices.ContainsFunc(list.Workers, func(w api.Worker) bool { return w.PID != 0 && w.Slots == want })
	})
}

func (s *scene) cancelAll(key string) {
	s.Helper()
	if _, err := s.admin.Cancel(s.Context(), s.queue, api.CancelRequest{Key: &key}); err != nil {
		s.Fatal(err)
	}
}

// restartedBeside restarts the agent while two handlers run, and then ends one of them.
func restartedBeside(concurrency int) func(*scene) {
	return func(s *scene) {
		s.putFor("stuck", hung)
		s.putFor("acme", `{"ms":600000}`)
		w := s.worker(concurrency)
		w.await(2, "start")
		s.Kill()
		s.agent.start()
		s.awaitSlots(concurrency - 2)
		s.cancelAll("acme")
		s.awaitSlots(concurrency - 1)
		s.put(quick)
		w.await(2, "end")
	}
}

// Cancelled handlers hold two of eight slots. The slots that are kept for quiet tenants must be among the other six.
func cancelledBeside(s *scene) {
	s.putFor("quiet", quick)
	s.putFor("acme", hung, hung)
	w := s.worker(8)
	w.await(3, "start")
	s.cancelAll("acme")
	s.finished() // their leases have expired
	s.putFor("acme", slices.Repeat([]string{hung}, 10)...)
	w.await(3+2, "start")
	s.putFor("quiet", quick)
	w.await(2, "end")
}
