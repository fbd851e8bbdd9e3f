package bench

import "testing"

func TestOnlyRoundsThatDoNotOverlapDiffer(t *testing.T) {
	for _, c := range []struct {
		now        []float64
		unit, want string
	}{
		{[]float64{21, 22}, "msg/s", "better"},
		{[]float64{21, 22}, "p50-ns", "worse"},
		{[]float64{1, 2}, "of-plain", "worse"},
		{[]float64{1, 2}, "p99-ns", "better"},
		{[]float64{19, 90}, "msg/s", "within noise"},
		{[]float64{90}, "msg/s", "too few rounds"},
	} {
		if got := verdict([]float64{10, 20}, c.now, c.unit); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
