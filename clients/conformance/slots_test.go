package conformance

import (
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/longtest"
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
