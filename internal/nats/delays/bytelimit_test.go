package delays

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestAStallIsReportedOnlyWhileItLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Delays
		var s stall
		for _, step := range []struct {
			name     string
			after    time.Duration
			cause    error
			reported bool
		}{
			{"the first refusal", 0, errNoRoom, false},
			{"just too early", stallAfter - 1, errNoRoom, false},
			{"a lasting stall", 1, errNoRoom, true},
			{"jobs move again", time.Second, nil, false},
			{"a new refusal", time.Hour, errNoRoom, false},
		} {
			time.Sleep(step.after)
			s.cause = step.cause
			s.report(&d, "q")
			if got := d.Stalled("q"); strings.Contains(got, errNoRoom.Error()) != step.reported {
				t.Errorf("%s: the status is %q", step.name, got)
			}
		}
	})
}

func TestAfterARefusalOnlyClearlySmallerJobsAreTried(t *testing.T) {
	var limit byteLimit
	expect.Equal(t, "a job cannot fit before any refusal", limit.cannotFit(1<<30), false)
	for _, refused := range []*transfer{{size: 900}, {size: 800}, {size: 850}, {size: 750, err: errNoRoom}} { // the last one was not sent
		limit.setAside(refused)
	}
	expect.Equal(t, "the sizes 700 and 701 cannot fit", []bool{limit.cannotFit(700), limit.cannotFit(701)}, []bool{false, true})
	expect.Equal(t, "the jobs to try again", len(limit.reset()), 4)
	expect.Equal(t, "a job cannot fit after a pause", limit.cannotFit(1<<30), false)
}

func TestTheJobsThatAreSetAsideAndTheirSizesAreBounded(t *testing.T) {
	var limit byteLimit
	for n := 1; n <= 2*maxSetAside+2; n++ {
		refused := &transfer{size: 1}
		refused.Handle = fmt.Sprint(n)
		hasRoom := limit.setAside(refused)
		expect.Equal(t, "there is room after job "+refused.Handle, hasRoom, n%maxSetAside != 0)
		if !hasRoom {
			limit.reset()
		}
	}
	expect.Equal(t, "the sizes that are remembered", len(limit.sizes), 1)
}
