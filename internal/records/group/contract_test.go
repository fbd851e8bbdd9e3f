package group

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/nats/bucket"
)

// open gives two views of one new bucket.
type open func(t *testing.T) (a, b Bucket)

func openFake(t *testing.T) (a, b Bucket) {
	s := NewStore()
	return s.Mirror(Options{}), s.Mirror(Options{})
}

// openReal gives two clients of one embedded server.
func openReal(t *testing.T) (a, b Bucket) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	t.Cleanup(cancel)
	connect := func(nats config.NATS, agent string) *broker.Client {
		c, err := broker.Connect(ctx, broker.Options{NATS: nats, Bucket: "fairlead", Agent: agent, Logger: hclog.NewNullLogger()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		if err := c.Streams.EnsureBucket(ctx, config.Coordination{}); err != nil {
			t.Fatal(err)
		}
		c.Bucket().Start()
		return c
	}
	first := connect(config.NATS{Prefix: "fl", Embedded: &config.Embedded{SyncInterval: time.Minute, StoreDir: t.TempDir(), Listen: "127.0.0.1:0"}}, "a")
	url := first.Connection().URL
	if url == "" {
		t.Fatal("the embedded server does not listen")
	}
	return first.Bucket(), connect(config.NATS{Prefix: "fl", URLs: []string{url}}, "b").Bucket()
}

func must(t *testing.T, revision uint64, err error) uint64 {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	return revision
}

// entryRecorder remembers what a subscription was told.
type entryRecorder struct {
	mu   sync.Mutex
	told []bucket.Entry
}

func (w *entryRecorder) record(e bucket.Entry) {
	w.mu.Lock()
	w.told = append(w.told, e)
	w.mu.Unlock()
}

// values is what was told so far: the values in order, "-" for a deletion.
func (w *entryRecorder) values() (out []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.told {
		if e.Deleted {
			out = append(out, "-")
		} else {
			out = append(out, string(e.Value))
		}
	}
	return out
}

// contract is what a Group relies on.
func contract(t *testing.T, o open) {
	a, b := o(t)
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	put := func(b Bucket, key, value string) uint64 {
		revision, err := b.PutFor(ctx, key, []byte(value), time.Hour)
		return must(t, revision, err)
	}
	swap := func(b Bucket, key, value string, at uint64) (uint64, error) {
		return b.Swap(ctx, key, []byte(value), at)
	}
	synced := func(b Bucket) {
		t.Helper()
		put(b, "sync", "")
	}

	var early, late entryRecorder
	b.Subscribe("hb.", early.record)
	first := put(a, "hb.a.c", "1")
	if second := put(a, "hb.a.c", "2"); second <= first {
		t.Errorf("revisions %d, then %d", first, second)
	}
	put(a, "other.a", "no")
	synced(b)
	b.Subscribe("hb.", late.record)
	if got := late.values(); !slices.Equal(got, []string{"2"}) {
		t.Errorf("a late subscriber was told %v", got)
	}
	must(t, 0, a.Delete(ctx, "hb.a.c"))
	synced(b)
	if got := late.values(); !slices.Equal(got, []string{"2", "-"}) {
		t.Errorf("a late subscriber was told %v", got)
	}
	// A watch shows each record's last value; one in between can be missed.
	if got := early.values(); len(got) < 2 || got[len(got)-2] != "2" || got[len(got)-1] != "-" || slices.Contains(got, "no") {
		t.Errorf("an early subscriber was told %v", got)
	}

	var own entryRecorder
	a.Subscribe("def.", own.record)
	one, err := swap(a, "def.q", "a1", 0)
	must(t, one, err)
	if got := own.values(); !slices.Equal(got, []string{"a1"}) {
		t.Errorf("after a confirmed write its author was told %v", got)
	}
	if _, err := swap(b, "def.q", "b1", 0); !errors.Is(err, bucket.ErrConflict) {
		t.Errorf("a second first write says %v", err)
	}
	two, err := swap(b, "def.q", "b2", one)
	if must(t, two, err) <= one {
		t.Errorf("revisions %d, then %d", one, two)
	}
	if _, err := swap(a, "def.q", "a2", one); !errors.Is(err, bucket.ErrConflict) {
		t.Errorf("a write on an old revision says %v", err)
	}
	var seen entryRecorder
	synced(a)
	a.Subscribe("def.", seen.record)
	if got := seen.values(); !slices.Equal(got, []string{"b2"}) {
		t.Errorf("the record is %v", got)
	}
	must(t, 0, a.Delete(ctx, "def.q"))
	three := put(b, "def.q", "b3")
	synced(a)
	if got := seen.values(); got[len(got)-1] != "b3" {
		t.Errorf("after a deletion and a write the record is %v", got)
	}
	_, err = swap(a, "def.q", "a4", three)
	must(t, three, err)
	must(t, 0, a.Delete(ctx, "def.q"))
	synced(b)
	revision, err := swap(b, "def.q", "b5", 0) // whatever the deleted one has left behind
	must(t, revision, err)
}

func TestBucketContract(t *testing.T) {
	t.Run("fake", func(t *testing.T) { contract(t, openFake) })
	t.Run("real", func(t *testing.T) { contract(t, openReal) })
}

// Two groups over a real bucket: what the simulation shows of the fake one holds there too.
func TestTwoAgentsOnARealBucket(t *testing.T) {
	a, b := openReal(t)
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	definition := func(revision, size int64) []config.Queue {
		q := config.Dev("").Queues[0]
		q.Revision, q.Limits.MaxMessages = revision, size
		return []config.Queue{q}
	}
	join := func(b Bucket, agent string, defs []config.Queue) (*Group, <-chan struct{}) {
		g := New(b, Config{
			Agent: agent, Boot: agent + "-boot", Interval: 200 * time.Millisecond, StaleAfter: 30 * time.Second, // nobody dies here, and the machine may stand still
			Capsules: []config.Capsule{{Name: "work", Queues: []string{"default"}, ConsumerPriority: 3}}, Definitions: defs, Logger: hclog.NewNullLogger(),
		})
		changed := make(chan struct{}, 1)
		g.Notify(func([]string) {
			select {
			case changed <- struct{}{}:
			default:
			}
		})
		if err := g.Start(ctx); err != nil {
			t.Fatal(err)
		}
		return g, changed
	}
	until := func(what string, changed <-chan struct{}, ok func() bool) {
		t.Helper()
		for !ok() {
			select {
			case <-changed:
			case <-ctx.Done():
				t.Fatalf("not in time: %s", what)
			}
		}
	}
	size := func(g *Group) int64 {
		q, _ := g.Definition("default")
		return q.Limits.MaxMessages
	}

	first, firstChanged := join(a, "first", definition(0, 1))
	second, secondChanged := join(b, "second", definition(0, 2))
	if size(second) != 1 || len(second.Warnings()) == 0 {
		t.Errorf("the second one uses size %d and warns %q", size(second), second.Warnings())
	}
	first.SetDemand("work", true)
	until("demand", secondChanged, func() bool { return len(second.Peers()) == 1 && second.Peers()[0].Demand })
	if p := second.Peers(); len(p) != 1 || p[0].Agent != "first" || p[0].ConsumerPriority != 3 {
		t.Errorf("peers %+v", p)
	}
	second.Reload(definition(1, 3))
	until("the higher revision", firstChanged, func() bool { return size(first) == 3 })
	if err := second.Stop(ctx); err != nil {
		t.Error(err)
	}
	until("the second one's leave", firstChanged, func() bool { return len(first.Peers()) == 0 && size(first) == 1 })
	if err := first.Stop(ctx); err != nil {
		t.Error(err)
	}
}
