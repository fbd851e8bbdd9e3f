package conformance

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

func TestKindsAndDedup(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "a kind reaches handlers and lists", queue: ", history: 1h", run: kinds},
		{name: "dedup says how long an id blocks", run: dedups},
	})
}

func kinds(s *scene) {
	const odd = "Billing::Rechnung für 100% & a+b"
	s.send(payload{Data: []byte(quick), Kind: odd}, payload{Data: []byte(quick), Kind: odd, DelayMS: 100}, payload{Data: []byte(quick), Kind: "other"}, payload{Data: []byte(quick)})
	got := map[string]int{}
	for _, e := range s.worker(1).await(4, "start") {
		got[e.Kind]++
	}
	if want := map[string]int{odd: 2, "other": 1, "": 1}; !maps.Equal(got, want) {
		s.Errorf("handlers saw the kinds %v, want %v", got, want)
	}
	s.finished()
	if listed := s.run("kind", s.queue, odd); listed != strings.Repeat(odd+"\n", 2) {
		s.Errorf("it listed %q, want the two jobs of that kind", listed)
	}
}

// Each mode has an id, which is published twice while its job waits, and once more after its end.
func dedups(s *scene) {
	var each []payload
	for _, mode := range []api.Dedup{api.DedupWindow, api.DedupUnfinished, api.DedupNone} {
		each = append(each, payload{Data: []byte(quick), ID: string(mode), Dedup: mode})
	}
	expect := func(when string, duplicates ...bool) {
		s.Helper()
		answers := s.send(each...)
		if !slices.EqualFunc(answers, duplicates, func(a answer, duplicate bool) bool { return a.Error == "" && a.Duplicate == duplicate }) {
			s.Fatalf("%s: %+v, want as duplicates of window, unfinished and none %v", when, answers, duplicates)
		}
	}
	expect("at first", false, false, false)
	expect("while they wait", true, true, false)
	w := s.worker(1)
	w.await(4, "end")
	s.finished()
	w.stop()
	expect("after their end", true, false, false)
}
