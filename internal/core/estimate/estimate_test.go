package estimate

import (
	"math"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

var unbounded = math.Inf(1)

func TestPlaceCountsEachTenantUpToItsTurns(t *testing.T) {
	line := Line{Ahead: 3, Others: []Group{{Waiting: 1000, Turns: 4}, {Waiting: 2, Turns: 4, Arrivals: 50}, {Waiting: 7, Turns: unbounded}}}
	if got, want := line.Place(), 3+4+2+7; got != want {
		t.Errorf("got place %d, want %d", got, want)
	}
}

func TestWait(t *testing.T) {
	// Alone, the job and the nine before it take ten seconds.
	for name, c := range map[string]struct {
		change  func(*Line)
		seconds float64
	}{
		"alone":                     {func(*Line) {}, 10},
		"twice the slots":           {func(l *Line) { l.Slots = 4 }, 5},
		"a flood gets its turns":    {func(l *Line) { l.Others = []Group{{Waiting: 1e6, JobSeconds: 2, Turns: 10}} }, 20},
		"a higher level goes first": {func(l *Line) { l.Others = []Group{{Waiting: 50, JobSeconds: 2, Turns: unbounded}} }, 60},
		"arrivals take half":        {func(l *Line) { l.Others = []Group{{Arrivals: 1, JobSeconds: 1, Turns: unbounded}} }, 20},
		"arrivals leave a tenth":    {func(l *Line) { l.Others = []Group{{Arrivals: 100, JobSeconds: 1, Turns: unbounded}} }, 100},
		"another tenant is snoozed": {func(l *Line) {
			l.Others = []Group{{Waiting: 50, JobSeconds: 2, Turns: unbounded, Limits: []Limit{{Delay: 60, PerSecond: 100}}}}
		}, 10},
		"its own rate":                 {func(l *Line) { l.Limits = []Limit{{Burst: 2, PerSecond: 0.1}} }, 80},
		"its urgent jobs use the rate": {func(l *Line) { l.Limits, l.Urgent = []Limit{{Burst: 2, PerSecond: 0.1}}, 2 }, 100},
		"the queue is snoozed":         {func(l *Line) { l.QueueLimits = []Limit{{Delay: 30, Burst: 10, PerSecond: 1}} }, 30},
	} {
		line := Line{Ahead: 9, JobSeconds: 2, Slots: 2}
		c.change(&line)
		if got := line.Wait().Seconds(); got < c.seconds-1e-6 || got > c.seconds*(1+2*precision) {
			t.Errorf("%s: got %vs, want %vs", name, got, c.seconds)
		}
	}
}

func TestAnEndlessWaitDoesNotOverflow(t *testing.T) {
	line := Line{Ahead: 1e9, JobSeconds: 1e9, Slots: 1}
	if got := line.Wait().Seconds(); got < maxWait || got > 2*maxWait {
		t.Errorf("got %vs, want from %v to twice that", got, maxWait)
	}
}

func TestTheOlderJobWinsATie(t *testing.T) {
	for _, c := range []struct{ jobPass, pass, stride, ifOlder, ifYounger float64 }{
		{2, 0, 1, 3, 2},
		{2.5, 0, 1, 3, 3},
		{1, 0, 1.0 / 3, 4, 3},
		{0, 0, 1, 1, 0},
		{0, 5, 1, 0, 0},
	} {
		older, younger := TurnsBefore(c.jobPass, c.pass, c.stride, true), TurnsBefore(c.jobPass, c.pass, c.stride, false)
		if older != c.ifOlder || younger != c.ifYounger {
			t.Errorf("%+v: got %v and %v turns", c, older, younger)
		}
	}
}

func TestOtherTenantsUseTheQueuesRateAndTheirArrivalsTakeSlots(t *testing.T) {
	limited := Line{Slots: 1, Others: []Group{{Waiting: 9, Turns: 9}}, QueueLimits: []Limit{{PerSecond: 1}}}
	expect.Equal(t, "ten starts at one a second", limited.Wait().Round(time.Second), 10*time.Second)
	busy := Line{Slots: 1, JobSeconds: 10, Others: []Group{{Arrivals: 0.25, JobSeconds: 2, Turns: 99}}}
	expect.Equal(t, "ten seconds of work on half a slot", busy.Wait().Round(time.Second), 20*time.Second)
}
