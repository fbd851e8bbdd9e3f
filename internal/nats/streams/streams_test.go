package streams

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

func TestTransforms(t *testing.T) {
	n, one := names.New("fl", "fairlead"), 1
	for _, tt := range []struct {
		source config.Source
		want   string // the first, and how many
	}{
		{config.Source{Subject: "events.acme"}, "events.acme -> fl.q.orders.d._ 1"},
		{config.Source{Subject: "events.*", Key: "{{wildcard(1)}}"}, "events.* -> fl.q.orders.d.{{wildcard(1)}} 1"},
		{config.Source{Subject: "*.x.*", Key: "{{ wildcard( 2 ) }}", Priority: new(int)}, "*.x.* -> fl.q.orders.p0.{{wildcard(2)}} 1"},
		{config.Source{Subject: "events.*.>", Key: "{{wildcard(1)}}", Priority: &one}, "events.*.* -> fl.q.orders.p1.{{wildcard(1)}} 9"},
		{config.Source{Subject: ">", Key: "a.b"}, "* -> fl.q.orders.d.a=2Eb 9"},
		{config.Source{Subject: "a", Key: "$1"}, "a -> fl.q.orders.d.=241 1"},
	} {
		list := sourcesOf(n, config.Queue{Name: "orders", Sources: []config.Source{tt.source}})[0].SubjectTransforms
		if got := fmt.Sprintf("%s -> %s %d", list[0].Source, list[0].Destination, len(list)); got != tt.want {
			t.Errorf("%+v: %s, want %s", tt.source, got, tt.want)
		}
	}
	last := transforms("e.*.>", "to.{{wildcard(1)}}")[tailTokens]
	if last.Source != "e.*."+strings.Repeat("*.", tailTokens)+">" || last.Destination != "to.{{wildcard(1)}}.>" {
		t.Errorf("beyond that: %+v", last)
	}
}

// How much room a change leaves for what is published meanwhile.
func TestFits(t *testing.T) {
	for _, c := range []struct {
		limit, fullest int64
		fits           bool
	}{
		{1, 0, true}, {1, 1, false}, {5, 4, true}, {5, 5, false}, {100, 75, true}, {100, 76, false}, {100_000, 99_000, true}, {100_000, 99_001, false},
	} {
		if got := canSetLimit(c.limit, c.fullest); got != c.fits {
			t.Errorf("a limit of %d with %d: %v", c.limit, c.fullest, got)
		}
	}
}
