package command

import "testing"

func TestGCPercentFallsAsTheHeapGrows(t *testing.T) {
	for mib, want := range map[uint64]int{0: 200, 8: 200, 10: 160, 16: 100, 40: 100, 80: 50, 500: 40} {
		if got := gcPercent(mib << 20); got != want {
			t.Errorf("%d MiB: %d, want %d", mib, got, want)
		}
	}
}
