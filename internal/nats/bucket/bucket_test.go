package bucket

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

type writeResult struct {
	revision uint64
	err      error
}

func (r *rig) put(key, value string) writeResult {
	revision, err := r.Put(testContext(r.t), key, []byte(value))
	return writeResult{revision, err}
}

func (r *rig) swap(key, value string, revision uint64) writeResult {
	revision, err := r.Swap(testContext(r.t), key, []byte(value), revision)
	return writeResult{revision, err}
}

func (r *rig) get(key string) string {
	e, ok := r.Get(key)
	if !ok || e.Deleted {
		return "-"
	}
	return string(e.Value)
}

// After Sync an agent sees everything that any agent had written before.
func TestBucketSync(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		other := r.another()
		for i := range 50 {
			value := fmt.Sprint(i)
			if w := r.put("a.b", value); w.err != nil {
				t.Fatal(w)
			}
			if r.get("a.b") != value {
				t.Fatalf("the writer itself sees %s", r.get("a.b"))
			}
			if err := other.Sync(testContext(t)); err != nil {
				t.Fatal(err)
			}
			if got := other.get("a.b"); got != value {
				t.Fatalf("after Sync the other agent sees %s, want %s", got, value)
			}
		}
		if err := r.Delete(testContext(t), "a.b"); err != nil {
			t.Fatal(err)
		}
		if err := other.Sync(testContext(t)); err != nil || other.get("a.b") != "-" || len(other.List("a.")) > 0 {
			t.Errorf("a deleted record is %s, %v, and %+v are listed", other.get("a.b"), err, other.List("a."))
		}
	})
}

// Of several agents that swap at the same revision one succeeds; the others are told, and change nothing.
func TestBucketSwap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		other := r.another()
		first := r.swap("x", "1", 0)
		if first.err != nil {
			t.Fatal(first)
		}
		if w := other.swap("x", "2", 0); !errors.Is(w.err, ErrConflict) {
			t.Errorf("created twice: %+v", w)
		}
		second := other.swap("x", "3", first.revision)
		if second.err != nil || second.revision <= first.revision {
			t.Errorf("%+v after %+v", second, first)
		}
		if w := r.swap("x", "4", first.revision); !errors.Is(w.err, ErrConflict) {
			t.Errorf("a stale swap: %+v", w)
		}
		if err := r.Sync(testContext(t)); err != nil || r.get("x") != "3" {
			t.Errorf("the record is %s, %v", r.get("x"), err)
		}
	})
}

// A record that was deleted can be made anew by whoever comes first, also by an agent that came after the deletion.
func TestBucketSwapAfterDelete(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.put("a.b", "1")
		if err := r.Delete(testContext(t), "a.b"); err != nil {
			t.Fatal(err)
		}
		late := r.another()
		if w := late.swap("a.b", "2", 0); w.err != nil {
			t.Fatalf("the agent that came later: %v", w.err)
		}
		if w := r.swap("a.b", "3", 0); !errors.Is(w.err, ErrConflict) {
			t.Fatalf("the record is there again: %v", w.err)
		}
		if err := r.Sync(testContext(t)); err != nil {
			t.Fatal(err)
		}
		if got := r.get("a.b"); got != "2" {
			t.Fatalf("it holds %s", got)
		}
	})
}

// A subscriber hears of what is there, then of every change, of deletions too, and of its own keys only.
func TestBucketSubscribe(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		other := r.another()
		r.put("p.there", "1")
		r.put("q.foreign", "1")
		if err := other.Sync(testContext(t)); err != nil {
			t.Fatal(err)
		}
		heard := make(chan string, 100)
		other.Subscribe("p.", func(e Entry) { heard <- fmt.Sprintf("%s=%s %t", e.Key, e.Value, e.Deleted) })
		for _, c := range []struct {
			change func()
			want   string
		}{
			{func() {}, "p.there=1 false"},
			{func() { r.put("p.new", "2") }, "p.new=2 false"},
			{func() { r.put("q.foreign", "2"); r.put("p.there", "3") }, "p.there=3 false"},
			{func() { _ = r.Delete(testContext(t), "p.new") }, "p.new= true"}, // one by one: what is overwritten before it was told is not told
		} {
			c.change()
			if got := wait(t, heard, c.want); got != c.want {
				t.Errorf("heard %s, want %s", got, c.want)
			}
		}
	})
}

// The watch is opened again by itself when it breaks, and then shows what was missed, deletions too.
func TestBucketThroughARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newTestServer(t)
		r, other := s.rig(), s.rig()
		r.put("stays", "1")
		r.put("goes", "1")
		if err := other.Sync(testContext(t)); err != nil {
			t.Fatal(err)
		}
		heard := make(chan Entry, 100)
		other.Subscribe("goes", func(e Entry) { heard <- e })
		wait(t, heard, "the record")
		s.stop()
		if err := other.Sync(testContext(t)); !errors.Is(err, wire.ErrUnavailable) {
			t.Errorf("without a server: %v", err)
		}
		s.start()
		r.reconnected()
		other.reconnected()
		// Gone without a trace: as if it had been deleted, and its mark removed, while nobody watched.
		e, _ := r.Get("goes")
		kv, err := r.wire.JS.Stream(testContext(t), "KV_fairlead")
		if err != nil {
			t.Fatal(err)
		}
		if err := kv.DeleteMsg(testContext(t), e.Revision); err != nil {
			t.Fatal(err)
		}
		r.put("stays", "2")
		other.restart <- struct{}{}
		if e := wait(t, heard, "word of the deletion"); !e.Deleted {
			t.Errorf("heard %+v", e)
		}
		waitUntil(t, "the mirror works again", func() bool { return other.Sync(testContext(t)) == nil })
		if other.get("stays") != "2" || other.get("goes") != "-" {
			t.Errorf("the mirror shows %s and %s", other.get("stays"), other.get("goes"))
		}
	})
}

// A bucket that is deleted underneath is told at once. Made again, it starts above every revision that ever was.
func TestBucketDeleted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		before := r.put("x", "old")
		if err := r.wire.JS.DeleteStream(testContext(t), "KV_fairlead"); err != nil {
			t.Fatal(err)
		}
		if err := r.Sync(testContext(t)); !errors.Is(err, ErrUnusable) {
			t.Errorf("without a bucket: %v", err)
		}
		if w := r.put("x", "lost"); w.err == nil {
			t.Error("a write without a bucket succeeded")
		}
		time.Sleep(time.Millisecond) // a bucket's first revision is the time in microseconds
		if err := r.Ensure(testContext(t), 1); err != nil {
			t.Fatal(err)
		}
		after := r.put("y", "new")
		if after.err != nil || after.revision <= before.revision {
			t.Errorf("revision %d follows %d, %v", after.revision, before.revision, after.err)
		}
		waitUntil(t, "the mirror follows the new bucket", func() bool { return r.Sync(testContext(t)) == nil })
		waitUntil(t, "the old bucket's records are gone", func() bool { return r.get("x") == "-" })
		if r.get("y") != "new" {
			t.Errorf("the mirror shows %s", r.get("y"))
		}
	})
}

// An older copy of the server's folder is put back, as after a power cut. The mirror follows, although revisions are given again.
func TestBucketThatLostItsLastWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		other := r.another()
		r.put("x", "1")
		r.h.stop()
		older := t.TempDir()
		if err := os.CopyFS(older, os.DirFS(bubble.OptionsOf(r.h.s).StoreDir)); err != nil {
			t.Fatal(err)
		}
		r.h.start()
		r.reconnected()
		for range 20 {
			r.put("x", "2")
		}
		r.put("lost", "2")
		waitUntil(t, "the other agent has seen it", func() bool { return other.get("lost") == "2" })
		r.h.stop()
		bubble.OptionsOf(r.h.s).StoreDir = older
		r.h.start()
		r.reconnected()
		waitUntil(t, "the mirrors show what is left", func() bool { return r.get("x")+r.get("lost")+other.get("x")+other.get("lost") == "1-1-" })
		if w := other.put("x", "3"); w.err != nil {
			t.Fatal(w)
		}
		waitUntil(t, "both see the next write", func() bool { return r.get("x")+other.get("x") == "33" })
	})
}

// The first write that nobody takes has the watch opened again, until there is a new bucket: nobody waits for it to find out by itself.
func TestBucketMadeAnewIsWatchedAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		other := r.another()
		r.put("x", "old")
		if err := r.wire.JS.DeleteStream(testContext(t), "KV_fairlead"); err != nil {
			t.Fatal(err)
		}
		if w := r.put("x", "lost"); !errors.Is(w.err, ErrUnusable) || !errors.Is(w.err, wire.ErrNobody) {
			t.Errorf("a write without a bucket: %v", w.err)
		}
		if err := r.Ensure(testContext(t), 1); err != nil {
			t.Fatal(err)
		}
		other.put("y", "theirs")
		began := time.Now()
		r.put("z", "ours")
		waitUntil(t, "another agent's record is seen", func() bool { return r.get("y") == "theirs" })
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("it was seen only after %v", took)
		}
	})
}

// Revisions of a bucket that was made by hand, or restored from a backup, begin below what the watch has seen.
func TestBucketReplacedByHand(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.put("x", "old")
		if err := r.wire.JS.DeleteStream(testContext(t), "KV_fairlead"); err != nil {
			t.Fatal(err)
		}
		if _, err := r.wire.JS.Current().CreateKeyValue(testContext(t), jetstream.KeyValueConfig{Bucket: "fairlead"}); err != nil {
			t.Fatal(err)
		}
		if w := r.put("y", "new"); w.err != nil || r.get("y") != "new" {
			t.Errorf("%+v, and the mirror shows %s", w, r.get("y"))
		}
		waitUntil(t, "the old bucket's record is gone", func() bool { return r.get("x") == "-" })
	})
}

// A server that was restarted has forgotten the watch. It is opened again as soon as the agent hears of the connection: by itself
// it would notice only when it has heard nothing for long.
func TestBucketIsWatchedAtOnceAfterARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newTestServer(t)
		r, other := h.rig(), h.rig()
		for range 2 { // the second time within the pause after the first
			h.stop()
			h.start()
			r.reconnected()
			other.reconnected()
			began := time.Now()
			value := fmt.Sprint(began.UnixNano())
			waitUntil(t, "another agent's write succeeds", func() bool { return other.put("x", value).err == nil })
			waitUntil(t, "it is seen", func() bool { return r.get("x") == value })
			if took := time.Since(began); took > 4*time.Second {
				t.Errorf("it was seen only after %v", took)
			}
		}
	})
}
