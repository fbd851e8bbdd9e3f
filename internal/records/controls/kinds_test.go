package controls

import (
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

// tombstoneBucket records the prefixes whose deletions must survive a crash.
type tombstoneBucket struct {
	fakeBucket
	prefixes []string
}

func (b *tombstoneBucket) KeepDeleted(prefixes ...string) { b.prefixes = prefixes }

func TestKindPausesAreStoredApart(t *testing.T) {
	b := &tombstoneBucket{records: map[string][]byte{"kindpause.q": nil, "kindpause.q.=": nil}}
	s := New(b, "one", hclog.NewNullLogger(), func(string) {})
	for _, queue := range []string{"q", "q2"} {
		if _, err := s.PauseKind(t.Context(), queue, "mail"); err != nil {
			t.Fatal(err)
		}
	}
	if got := s.Queue("q"); got.Paused != nil || len(got.PausedKeys) > 0 || len(got.PausedKinds) != 1 {
		t.Errorf("the queue has %+v", got)
	}
	covers := func(prefix string) bool { return strings.HasPrefix(KindPause("q", "mail"), prefix) }
	if slices.ContainsFunc([]string{"pause.", "weight.", "plan."}, covers) {
		t.Error("an agent of 0.6.0 would read the record")
	}
	if !slices.ContainsFunc(b.prefixes, covers) {
		t.Error("a resume leaves no tombstone")
	}
}
