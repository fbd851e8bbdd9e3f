package streams

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/rights"
)

// queueWithEveryStream returns a definition that needs every kind of stream.
func queueWithEveryStream() config.Queue {
	q := config.Queue{Name: "orders", DeadLetters: config.DeadLetters{Enabled: true}, History: new(config.History), Steps: new(config.Steps)}
	q.Limits.MaxSchedulesPerKey = 1
	return q
}

func TestEveryKindHasAPlan(t *testing.T) {
	n, q := names.New("fl", "fairlead"), queueWithEveryStream()
	s := New(nil, n, nil)
	for _, kind := range rights.Kinds() {
		stream := kind.Stream(n, q.Name)
		if planners[kind] == nil {
			t.Errorf("stream %s has no entry in planners", stream)
			continue
		}
		if !kind.NeededBy(q) {
			t.Errorf("queueWithEveryStream does not turn on stream %s", stream)
			continue
		}
		p := planners[kind](s, q)
		if c := p.newConfig(); c.Name != stream || len(c.Subjects) == 0 || c.Description == "" || p.size.defaultBytes <= 0 {
			t.Errorf("stream %s needs its name, subjects, a description and a default size; it has %+v and %+v", stream, c, p.size)
		}
		// A restore plans every kind, even for a queue that does not need it.
		if c := planners[kind](s, config.Queue{Name: q.Name, Storage: config.Storage{Replicas: 3}}).newConfig(); c.Name != stream || c.Replicas != 3 {
			t.Errorf("a queue without settings restores stream %s as %+v", stream, c)
		}
	}
}

func TestTheOrderOfAQueuesStreams(t *testing.T) {
	n := names.New("fl", "fairlead")
	for _, tt := range []struct {
		order []rights.Kind
		want  []string // later kinds follow these
	}{
		{setupOrder, []string{"FL_J_", "FL_Q_", "FL_DELAY_", "FL_DEAD_", "FL_HISTORY_", "FL_SCHEDULES_"}},
		{checkOrder, []string{"FL_Q_", "FL_DEAD_", "FL_DELAY_", "FL_J_", "FL_HISTORY_", "FL_SCHEDULES_"}},
	} {
		var got []string
		for _, kind := range tt.order {
			got = append(got, kind.Stream(n, ""))
		}
		if len(got) != len(rights.Kinds()) || !slices.Equal(got[:len(tt.want)], tt.want) {
			t.Errorf("the order is %v, want %v first", got, tt.want)
		}
	}
}
