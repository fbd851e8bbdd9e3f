package group

import "testing"

func TestWhatReplacesTheDefinitionInForce(t *testing.T) {
	stored := func(revision, size int64) *definition {
		value := encodeDefinition(queue("orders", revision, size), "other")
		return decodeDefinition("orders", value, 7)
	}
	unusable := stored(2, 2)
	unusable.problem, unusable.hash = "unknown settings: x", ""
	for _, c := range []struct {
		name               string
		revision           int64 // of our file, whose size is 1
		force              *definition
		carried, outranked bool
		want               bool
	}{
		{"ours in force", 0, stored(0, 1), false, false, false},
		{"ours in force, others carry it too", 0, stored(0, 1), true, false, false},
		{"equal revision, carried", 0, stored(0, 2), true, false, false},
		{"equal revision, nobody's", 0, stored(0, 2), false, false, true},
		{"lower revision, carried", 1, stored(2, 2), true, false, false},
		{"lower revision, nobody's", 1, stored(2, 2), false, false, true},
		{"lower revision, same settings, carried", 1, stored(2, 1), true, false, false},
		{"higher revision, carried", 3, stored(2, 2), true, false, true},
		{"higher revision, and another agent has an even higher one", 3, stored(2, 2), true, true, false},
		{"nobody's, and another agent has a higher revision", 3, stored(2, 2), false, true, false},
		{"unusable, carried", 1, unusable, true, false, false},
		{"unusable, nobody's", 1, unusable, false, false, true},
		{"unusable, lower", 3, unusable, true, false, true},
		{"unreadable", 0, decodeDefinition("orders", []byte("{"), 7), false, false, true},
	} {
		if got := replaces(stampOf(queue("orders", c.revision, 1)), c.force, c.carried, c.outranked); got != c.want {
			t.Errorf("%s: %t, want %t", c.name, got, c.want)
		}
	}
}
