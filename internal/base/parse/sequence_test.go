package parse

import "testing"

func TestASequenceNumberIsNeverRounded(t *testing.T) {
	for text, want := range map[string]uint64{
		"17": 17, "010": 10, " 17 ": 17, "1_000": 1000, "1798549098437825.0": 1798549098437825, "18446744073709551615": 1<<64 - 1,
	} {
		if got, err := Sequence(text); got != want || err != nil {
			t.Errorf("%q is %d, want %d (%v)", text, got, want, err)
		}
	}
	for _, text := range []string{"", "-1", "1.5", "1.000", "1,000", "1k", "1.79855E+15", "0x10", "18446744073709551616"} {
		if got, err := Sequence(text); err == nil {
			t.Errorf("%q is read as %d", text, got)
		}
	}
}
