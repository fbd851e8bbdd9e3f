package controls

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/nats/bucket"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// fakeBucket shows each record to all agents at once.
type fakeBucket struct {
	records map[string][]byte
	subs    []func(bucket.Entry)
	writes  int
	faults  []fault // of the next writes
}

// fault is what becomes of a write.
type fault struct {
	err  error
	done bool // it is carried out all the same
}

func (b *fakeBucket) Subscribe(prefix string, f func(bucket.Entry)) {
	show := func(e bucket.Entry) {
		if strings.HasPrefix(e.Key, prefix) {
			f(e)
		}
	}
	for key, value := range b.records { // records are independent of each other
		show(bucket.Entry{Key: key, Value: value})
	}
	b.subs = append(b.subs, show)
}

func (b *fakeBucket) Get(key string) (bucket.Entry, bool) {
	value, there := b.records[key]
	return bucket.Entry{Key: key, Value: value}, there
}

func (b *fakeBucket) List(prefix string) (list []bucket.Entry) {
	for key, value := range b.records {
		if strings.HasPrefix(key, prefix) {
			list = append(list, bucket.Entry{Key: key, Value: value})
		}
	}
	return list
}

func (b *fakeBucket) write(e bucket.Entry) error {
	b.writes++
	now := fault{done: true}
	if len(b.faults) > 0 {
		now, b.faults = b.faults[0], b.faults[1:]
	}
	if now.done {
		if b.records[e.Key] = e.Value; e.Deleted {
			delete(b.records, e.Key)
		}
		for _, show := range b.subs {
			show(e)
		}
	}
	return now.err
}

func (b *fakeBucket) Put(_ context.Context, key string, value []byte) (uint64, error) {
	return 0, b.write(bucket.Entry{Key: key, Value: value})
}

func (b *fakeBucket) Delete(_ context.Context, key string) error {
	return b.write(bucket.Entry{Key: key, Deleted: true})
}

// newStore returns a store, and what it will have told of: queues.
func newStore(b *fakeBucket, agent string) (*Store, *[]string) {
	told := &[]string{}
	return New(b, agent, hclog.NewNullLogger(), func(queue string) { *told = append(*told, queue) }), told
}

var (
	abKey, noKey = "a.b", ""
	queuePause   = Pause("q", nil)
	keyPause     = Pause("q", &abKey)
	unkeyed      = Pause("q", &noKey)
	weight       = Weight("q", "a")
)

func TestSetAndUnset(t *testing.T) {
	b := &fakeBucket{records: map[string][]byte{}}
	one, told := newStore(b, "one")
	two, toldToo := newStore(b, "two")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	set := func(s *Store, record string, w fairshare.Weight) {
		t.Helper()
		said, err := s.Set(t.Context(), record, w)
		must(err)
		if said.Agent != s.agent || said.At.IsZero() {
			t.Errorf("set as %+v", said)
		}
	}
	set(one, queuePause, 0)
	set(two, unkeyed, 0)
	set(two, keyPause, 0)
	set(one, weight, 2500)
	set(two, queuePause, 0) // once more
	set(two, weight, 500)
	set(two, Pause("q-2", nil), 0)
	for _, s := range []*Store{one, two} {
		got := s.Queue("q")
		if got.Paused == nil || got.Paused.Agent != "two" || len(got.PausedKeys) != 2 || got.PausedKeys[0].Key != "" || got.PausedKeys[1].Key != "a.b" ||
			len(got.Weights) != 1 || got.Weights[0].Weight != 0.5 || got.Weights[0].Agent != "two" {
			t.Errorf("%s has %+v", s.agent, got)
		}
		if other := s.Queue("other"); !reflect.DeepEqual(other, api.QueueControls{}) {
			t.Errorf("another queue has %+v", other)
		}
	}
	must(one.Unset(t.Context(), queuePause))
	must(one.Unset(t.Context(), unkeyed))
	must(two.Unset(t.Context(), weight))
	must(two.Unset(t.Context(), weight)) // not set any more
	if _, ok := one.Get(weight); ok {
		t.Error("the weight is still set")
	}
	if c, ok := two.Get(keyPause); !ok || c.Agent != "two" {
		t.Errorf("%+v %v", c, ok)
	}
	// Thousands of changes at a time are one thing to look at, until somebody has looked.
	if want := []string{"q", "q-2", "q"}; !slices.Equal(*told, want) || !slices.Equal(*toldToo, want) {
		t.Errorf("told of %q and %q, want %q", *told, *toldToo, want)
	}
	if got := one.Queue("q"); got.Paused != nil || len(got.PausedKeys) != 1 || len(got.Weights) != 0 {
		t.Errorf("what is left: %+v", got)
	}
	_, late := newStore(b, "late") // hears of what is left
	if slices.Sort(*late); !slices.Equal(*late, []string{"q", "q-2"}) {
		t.Errorf("an agent that starts later is told of %q", *late)
	}
}

// What others leave in the bucket harms nobody: a pause counts whatever it holds, a weight that cannot be used does not.
func TestForeignRecords(t *testing.T) {
	b := &fakeBucket{records: map[string][]byte{}}
	s, _ := newStore(b, "one")
	for _, record := range [][2]string{{"pause.q", "by hand"}, {"pause.q.a.b.c", ""}, {"weight.q.a", `{"weight":2}`}, {"weight.q.b", "heavy"}, {"weight.q.c", `{"weight":-2}`}} {
		_, _ = b.Put(t.Context(), record[0], []byte(record[1]))
	}
	if got := s.Queue("q"); got.Paused == nil || len(got.PausedKeys) != 0 || len(got.Weights) != 1 || got.Weights[0].Weight != 2 {
		t.Errorf("%+v", got)
	}
}

func TestWritesThatFail(t *testing.T) {
	refused, lost, silent := fault{err: wire.ErrUnavailable}, fault{err: wire.ErrOutcomeUnknown}, fault{err: wire.ErrOutcomeUnknown, done: true}
	for name, row := range map[string]struct {
		faults []fault
		want   error // nil: it succeeds
		writes int
	}{
		"refused":                {[]fault{refused}, wire.ErrUnavailable, 1},
		"lost once":              {[]fault{lost}, nil, 2},
		"carried out and silent": {[]fault{silent, silent}, nil, 3},
		"lost for ever":          {[]fault{lost, lost, lost, lost}, wire.ErrOutcomeUnknown, 3},
		"lost, then refused":     {[]fault{lost, refused}, wire.ErrUnavailable, 2},
	} {
		t.Run(name, func(t *testing.T) {
			b := &fakeBucket{records: map[string][]byte{}, faults: row.faults}
			s, _ := newStore(b, "one")
			_, err := s.Set(t.Context(), queuePause, 0)
			if !errors.Is(err, row.want) || b.writes != row.writes {
				t.Errorf("%v after %d writes, want %v after %d", err, b.writes, row.want, row.writes)
			}
			if _, set := s.Get(queuePause); err == nil && !set {
				t.Error("it was said to be set, and this agent does not know of it")
			}
		})
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	b := &fakeBucket{faults: []fault{lost}}
	s, _ := newStore(b, "one")
	if _, err := s.Set(ctx, queuePause, 0); !errors.Is(err, wire.ErrOutcomeUnknown) || b.writes != 1 {
		t.Errorf("%v after %d writes of somebody who has left", err, b.writes)
	}
}
