package wire

import (
	"context"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func TestAnOpenedGroupIsStoredOnlyWhenItIsClosed(t *testing.T) {
	nc := connect(t)
	w, ctx := newWire(t, nc), context.Background()
	js, _ := jetstream.New(nc)
	stream, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "S", Subjects: []string{"a"}, AllowAtomicPublish: true})
	if err != nil {
		t.Fatal(err)
	}
	count := func() uint64 { info, _ := stream.Info(ctx); return info.State.Msgs }
	for _, size := range []int{1, 2, 5} {
		list, id, before := make([]*nats.Msg, size), NewGroupID(), count()
		for i := range list {
			list[i] = &nats.Msg{Subject: "a", Data: []byte("job")}
		}
		opened := make(chan error, 1)
		w.OpenGroup(id, list[0], func(err error) { opened <- err })
		if err := wait(t, opened, "the opening"); err != nil || count() != before {
			t.Fatalf("opening: %v, and %d messages are stored", err, count()-before)
		}
		last, err := Await(ctx, func(done func(uint64, error)) { w.CloseGroup(id, list, done) })
		if want := before + uint64(size); err != nil || last != want || count() != want {
			t.Errorf("a group of %d ends at %d of %d, want %d: %v", size, last, count(), want, err)
		}
	}
}
