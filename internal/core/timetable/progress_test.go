package timetable

import (
	"testing"
	"time"
)

func TestATickIsRepeatedOnlyWellWithinTheDedupWindow(t *testing.T) {
	tick, times := time.Unix(3600, 0), Times{Every: time.Minute}
	claimed := Progress{}.Claim(times, tick, tick).Claim(times, tick, tick.Add(time.Second))
	for window, gap := range map[time.Duration]time.Duration{10 * time.Second: 5 * time.Second, time.Hour: maxFailoverGap} {
		if got := Horizon(tick.Add(gap), time.Time{}, window); !got.Equal(tick) {
			t.Errorf("window %v: the horizon is %v, want %v", window, got, tick)
		}
		if !claimed.HasRecentClaim(tick.Add(gap-1), window) || claimed.HasRecentClaim(tick.Add(gap), window) {
			t.Errorf("window %v: a claim does not last for %v", window, gap)
		}
	}
}

func TestNewTimesNeitherRepeatNorCatchUpOnTicks(t *testing.T) {
	now := time.Unix(1_797_500_000, 0)
	for ahead, want := range map[time.Duration]time.Duration{-time.Hour: 0, time.Second: time.Second, maxClockSkew + 1: 0} {
		if got := (Progress{Through: now.Add(ahead)}).Retimed(now).Through.Sub(now); got != want {
			t.Errorf("a progress that was %v ahead is now %v ahead, want %v", ahead, got, want)
		}
	}
}

func TestEachChangeOfProgressIsNoticed(t *testing.T) {
	all := []Progress{{}, {Through: time.Unix(1, 0)}, {Last: time.Unix(1, 0)}, {Error: "full"}, {Refused: true}}
	for i, a := range all {
		for j, b := range all {
			if a.Equal(b) != (i == j) {
				t.Errorf("%+v equals %+v: %t", a, b, a.Equal(b))
			}
		}
	}
}
