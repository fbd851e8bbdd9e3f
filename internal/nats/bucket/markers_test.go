package bucket

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/tombstones"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// JetStream removes the mark of a deleted record by itself, also when no agent lives for that long.
func TestMarksExpire(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.put("x", "v")
		if err := r.Delete(testContext(t), "x"); err != nil {
			t.Fatal(err)
		}
		stream, err := r.wire.JS.Stream(testContext(t), "KV_fairlead")
		if err != nil {
			t.Fatal(err)
		}
		mark, err := stream.GetLastMsgForSubject(testContext(t), "$KV.fairlead.x")
		if err != nil || mark.Header.Get("Nats-TTL") != markerTTL.String() || !stream.CachedInfo().Config.AllowMsgTTL {
			t.Errorf("the mark is %+v, %v, and messages of the stream expire: %v", mark, err, stream.CachedInfo().Config.AllowMsgTTL)
		}
	})
}

// A record that is written for a time goes, and every agent hears of it.
func TestRecordsExpire(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		other := r.another()
		if _, err := r.PutFor(testContext(t), "x", []byte("v"), time.Second); err != nil {
			t.Fatal(err)
		}
		waitUntil(t, "the other agent sees it", func() bool { return other.get("x") == "v" })
		waitUntil(t, "it has gone", func() bool { return r.get("x")+other.get("x") == "--" })
	})
}

// A power cut can take a tombstone, and NATS then gives its revision and earlier ones again.
func TestATombstoneThatNATSHasLostDeletesNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.KeepDeleted("pause.")
		r.put("pause.q", "set after the power cut")
		name := tombstones.NameIn(ownTable, "pause.q")
		r.mu.Lock()
		r.entries[name.Key] = Entry{Key: name.Key, Value: name.Add(nil, tombstones.Mark{Seq: 1 << 62}, true), Revision: 1<<62 + 1}
		r.mu.Unlock()
		r.reopen()
		time.Sleep(time.Second)
		stored, err := r.Read(testContext(t), "pause.q")
		if _, mirrored := r.Get("pause.q"); err != nil || stored.Deleted || !mirrored {
			t.Errorf("NATS has %+v (%v), and the mirror has the record: %v", stored, err, mirrored)
		}
	})
}
