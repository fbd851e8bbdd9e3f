package sources

import (
	"testing"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// The source's message 100 was copied. Then a copy of a message 3 arrives.
func TestACopyIsARepeatOnlyWithEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		before, after string // the source's identity
		reply         Reply
		want          Verdict
	}{
		"the source is unchanged":                {reply: Reply{HasOlder: true}, want: Repeat},
		"it has gone on":                         {reply: Reply{First: 101, HasOlder: true}, want: Repeat},
		"it was restored to before that message": {reply: Reply{First: 3, HasOlder: true}, want: New},
		"it was created anew":                    {reply: Reply{First: 1}, want: New},
		"a new one has dropped that message":     {reply: Reply{First: 4}, want: New},
		"a new one has dropped all":              {want: New},
		"the server names another stream":        {before: "a", after: "b", want: New},
		"the server names the same stream":       {before: "a", after: "a", want: Repeat},
	} {
		table := NewTable(journal.NewState(), func(journal.Op) {})
		table.Scan(1, journal.Mark{Seq: 1}, &Origin{Stream: "S", Seq: 100, Identity: c.before})
		second := &Origin{Stream: "S", Seq: 3, Identity: c.after}
		if got := table.Judge(2, second); got != InDoubt {
			t.Fatalf("%s: the first verdict is %v", name, got)
		}
		question, _ := table.Ask(2)
		table.Answer(&question, c.reply)
		if got := table.Judge(2, second); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
