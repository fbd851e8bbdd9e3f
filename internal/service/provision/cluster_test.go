package provision

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/nats/streams"
)

func TestWhenAClusterIsMeasuredAndItsWarningEnds(t *testing.T) {
	// Each letter is the outcome of a measurement: good, bad, unanswered or refused. After the last one, all are good.
	errs := map[byte]error{'u': streams.ErrMeasureLater, 'r': errors.New("no permission")}
	upTo := func(last int) (minutes []int) {
		for minute := range last + 1 {
			minutes = append(minutes, minute)
		}
		return minutes
	}
	for name, c := range map[string]struct {
		outcomes  string
		recorded  bool // before the agent leads
		reconnect int  // the minute of a reconnect
		measured  []int
		clearedAt int
	}{
		"a good cluster":            {measured: []int{0}},
		"a reconnect":               {reconnect: 30, measured: []int{0, 30}},
		"no answer":                 {outcomes: "uu", measured: upTo(2)},
		"no permission":             {outcomes: "r", measured: []int{0}},
		"a failure":                 {outcomes: "b", measured: upTo(12), clearedAt: 12},
		"an earlier failure":        {recorded: true, measured: upTo(11), clearedAt: 11},
		"a second failure":          {outcomes: "b" + strings.Repeat("g", 11) + "b", measured: upTo(24), clearedAt: 24},
		"errors are no good result": {outcomes: "bgur", measured: upTo(14), clearedAt: 14},
	} {
		var s clusterSchedule
		var measured []int
		var clearedAt int
		var reconnects uint64
		recorded := c.recorded
		for second := range 3600 {
			if second > 0 && second == 60*c.reconnect {
				reconnects++
			}
			now := time.Unix(int64(second), 0)
			if !s.isDue(now, reconnects, recorded) {
				continue
			}
			s.last, s.reconnects = now, reconnects
			outcome, result := (c.outcomes + strings.Repeat("g", 3600))[len(measured)], streams.SyncsUnknown
			if outcome == 'b' {
				result = streams.SyncsLater
			}
			measured = append(measured, second/60)
			was := recorded
			if recorded = s.note(result, errs[outcome], recorded); was && !recorded {
				clearedAt = second / 60
			}
		}
		if !slices.Equal(measured, c.measured) || clearedAt != c.clearedAt || recorded {
			t.Errorf("%s: measured in the minutes %v, cleared in minute %d; want %v and %d", name, measured, clearedAt, c.measured, c.clearedAt)
		}
	}
}
