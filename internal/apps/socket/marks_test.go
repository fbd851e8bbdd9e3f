package socket

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestAScaledPriorityGetsALevelOfTheQueue(t *testing.T) {
	for _, c := range []struct {
		scale            string
		levels, standard int
		want             map[int64]int
	}{
		{"nearest", 3, 1, map[int64]int{-1 << 63: 0, -1: 0, 0: 0, 1: 1, 2: 2, 3: 2, 1<<63 - 1: 2}},
		{"reversed", 3, 1, map[int64]int{-1 << 63: 2, -1: 2, 0: 2, 1: 1, 2: 0, 9: 0}},
		{"relative", 5, 2, map[int64]int{1<<63 - 1: 0, 100: 0, 51: 0, 50: 1, 1: 1, 0: 2, -1: 3, -50: 3, -51: 4, -100: 4, -1 << 63: 4}},
		{"relative", 3, 0, map[int64]int{100: 0, -50: 1, -51: 2}},
		{"relative", 1, 0, map[int64]int{100: 0, -100: 0}},
	} {
		q := &config.Queue{Name: "jobs", Levels: c.levels, DefaultPriority: c.standard}
		for priority, want := range c.want {
			line := fmt.Sprintf(`{"data":"","priority":"%d","priority_scale":%q}`, priority, c.scale)
			d, err := parseLine(q, []byte(line), 100)
			if err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			expect.Equal(t, fmt.Sprint(line, " with ", c.levels, " levels"), d.Level, want)
		}
	}
}

func TestAnOptionalPlanAppliesWhereItIsDefined(t *testing.T) {
	r := newRig(t)
	r.call("POST", batchPath, `{"data":"","plan":"free","plan_optional":true}
		{"data":"","plan":"gold","plan_optional":true}
		{"data":"","plan_optional":true}
		{"data":"refused","plan":"gold","plan_optional":false}`)
	var plans []string
	for _, p := range r.stored() {
		plans = append(plans, p.Plan)
	}
	expect.Equal(t, "the plans of the stored jobs", plans, []string{"free", "", ""})
}

func TestAnInvalidMarkIsRefused(t *testing.T) {
	for fields, want := range map[string]string{
		`"priority":1,"priority_scale":"log"`:          `the priority_scale "log" is not valid`,
		`"priority":"high","priority_scale":"nearest"`: "use a whole number",
		`"priority":1.5,"priority_scale":"nearest"`:    "use a whole number",
		`"priority_scale":"nearest"`:                   "use a whole number",
		`"priority":[],"priority_scale":"nearest"`:     "must be a number or a string",
		`"plan":[],"plan_optional":true`:               "must be a number or a string",
		`"plan":"free","plan_optional":"yes"`:          "plan_optional cannot be a JSON string",
	} {
		if _, err := parseLine(fuzzedQueue(), []byte(`{"data":"",`+fields+`}`), 100); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want %q", fields, err, want)
		}
	}
}

func TestAPriorityWithoutALevelIsLogged(t *testing.T) {
	for fields, want := range map[string]int{
		`"priority":2,"priority_scale":"nearest"`:     0,
		`"priority":3,"priority_scale":"nearest"`:     1,
		`"priority":-1,"priority_scale":"reversed"`:   1,
		`"priority":-100,"priority_scale":"relative"`: 0,
	} {
		var log bytes.Buffer
		r := newRig(t, func(o *Options) { o.Logger = hclog.New(&hclog.LoggerOptions{Output: &log}) })
		r.call("POST", batchPath, strings.Repeat(`{"data":"",`+fields+"}\n", 2))
		r.stop()
		expect.Equal(t, "warnings for "+fields, strings.Count(log.String(), "has no level for a job's priority"), want)
	}
}
