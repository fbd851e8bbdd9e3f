package names

import (
	"fmt"
	"testing"
)

func TestSplit(t *testing.T) {
	for rest, want := range map[string]bool{"p0.a": true, "p0": false, "p0.a.b": false, "": false} {
		if _, _, ok := Split(rest); ok != want {
			t.Errorf("%q: %t", rest, ok)
		}
	}
}

func TestClasses(t *testing.T) {
	for level := range 100 {
		if got, ok := ClassLevel(Class(level)); !ok || got != level {
			t.Errorf("level %d came back as %d, %t", level, got, ok)
		}
	}
	if got, ok := ClassLevel(NoPriority); !ok || got != -1 {
		t.Errorf("without a priority: %d, %t", got, ok)
	}
	for _, token := range []string{"", "p", "p00", "p01", "p100", "p-1", "px", "P0", "dd", "0"} {
		if level, ok := ClassLevel(token); ok {
			t.Errorf("%q is read as level %d", token, level)
		}
	}
}

// Nothing of one environment, or of one queue, has the name of something of another.
func TestNamesAreApart(t *testing.T) {
	seen := map[string]string{}
	for _, prefix := range []string{"fl", "flq", "staging"} {
		n := New(prefix, "fairlead")
		for _, queue := range []string{"a", "b", "q", "DEAD_a", "Q_a"} {
			for i, name := range []string{
				n.Stream(queue), n.DelayStream(queue), n.DeadStream(queue), n.Journal(queue), n.SubjectPrefix(queue), n.DelayPrefix(queue),
				n.DeadPrefix(queue), n.JournalSubject(queue), n.Lead(queue), n.NewPrefix(queue),
			} {
				what := fmt.Sprint(prefix, " ", queue, " ", i)
				if before := seen[name]; before != "" {
					t.Errorf("%s is %s and %s", name, before, what)
				}
				seen[name] = what
			}
		}
	}
}
