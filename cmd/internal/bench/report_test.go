package bench

import (
	"strings"
	"testing"
	"time"
)

func TestOnlyRoundsThatDoNotOverlapDiffer(t *testing.T) {
	for _, c := range []struct {
		now        []float64
		unit, want string
	}{
		{[]float64{21, 22}, "msg/s", "better"},
		{[]float64{21, 22}, "p50-ns", "worse"},
		{[]float64{1, 2}, "of-plain", "worse"},
		{[]float64{1, 2}, "p99-ns", "better"},
		{[]float64{1, 2}, "times-baseline", "better"},
		{[]float64{19, 90}, "msg/s", "within noise"},
		{[]float64{90}, "msg/s", "too few rounds"},
	} {
		if got := verdict([]float64{10, 20}, c.now, c.unit); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestOnlyRunsOnTheSameDiskAreCompared(t *testing.T) {
	synced, slow, slower := Disk{Sync: true}, Disk{true, time.Millisecond}, Disk{true, 2 * time.Millisecond}
	for _, c := range []struct {
		then, now Disk
		want      string
	}{
		{slow, Disk{}, "used --sync-time 1ms"},
		{slow, synced, "used --sync-time 1ms"},
		{slow, slower, "used --sync-time 1ms"},
		{synced, slow, "did not use --sync-time"},
		{slow, slow, ""},
	} {
		err := Report{Disk: c.now}.CheckComparable(Report{Disk: c.then})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
