package bucket

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

func TestEnsureBucket(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		stream, err := r.wire.JS.Stream(testContext(t), "KV_fairlead")
		if err != nil {
			t.Fatal(err)
		}
		c := stream.CachedInfo()
		if c.Config.AllowDirect || c.Config.MaxMsgsPerSubject != 1 || c.Config.MaxAge != 0 || c.State.FirstSeq < 1e15 {
			t.Errorf("%+v", c)
		}
		if err := r.wire.JS.DeleteStream(testContext(t), "KV_fairlead"); err != nil {
			t.Fatal(err)
		}
		if _, err := r.wire.JS.Current().CreateKeyValue(testContext(t), jetstream.KeyValueConfig{Bucket: "fairlead"}); err != nil {
			t.Fatal(err)
		}
		if err := r.Ensure(testContext(t), 1); err != nil {
			t.Errorf("a bucket made by hand: %v", err)
		}
	})
}
