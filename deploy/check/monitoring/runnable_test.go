package monitoring

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestScalingCountsOnlyWhatCouldRun(t *testing.T) {
	query := scalingQuery(t, "config: {queues: [{name: a}, {name: b}]}")
	const idleB = "; in_flight_messages b new 0; runnable_messages b new 0"
	for name, test := range map[string]struct{ series, want string }{ // metric, queue, pod, value, reason if any
		"capped":            {"waiting_messages a new 90; runnable_messages a new 1; in_flight_messages a new 2" + idleB, "[3]"},
		"behind a rate":     {"held_back_messages a new 90 rate; runnable_messages a new 0; in_flight_messages a new 0" + idleB, "[1]"},
		"at a share":        {"held_back_messages a new 90 storage; runnable_messages a new 0; in_flight_messages a new 0" + idleB, "[1]"},
		"rate, paused":      {"held_back_messages a new 90 rate; paused a new 1; in_flight_messages a new 0" + idleB, "[0]"},
		"a paused kind":     {"held_back_messages a new 90 paused; runnable_messages a new 0; in_flight_messages a new 0" + idleB, "[0]"},
		"snoozed":           {"held_back_messages a new 90 snoozed; held_back_messages a new 0 rate; in_flight_messages a new 0" + idleB, "[0]"},
		"one has no leader": {"paused a new 0" + idleB, "[1]"},
		"none has a leader": {"paused a new 0; paused b new 0", "[]"},
	} {
		var series memory
		for line := range strings.SplitSeq(test.series, ";") {
			f := strings.Fields(line)
			reason := ""
			if len(f) > 4 {
				reason = fmt.Sprintf(", reason=%q", f[4])
			}
			series.add(t, fmt.Sprintf(`fairlead_%s{namespace="shop", queue=%q, pod=%q%s}`, f[0], f[1], f[2], reason), f[3], time.Minute)
		}
		var got []float64
		for _, sample := range newEvaluation(series, time.Minute).query(t, query, 0) {
			got = append(got, sample.F)
		}
		if fmt.Sprint(got) != test.want {
			t.Errorf("%s: got %v, want %s", name, got, test.want)
		}
	}
}
