package delays

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The rare looks at an unused stream rest on a timer of the server, which is no promise of NATS.
func TestAFirstDelayedJobWaitsNoLongerForAnUnusedStream(t *testing.T) {
	const patience = 20 * time.Second
	ns, err := server.NewServer(&server.Options{DontListen: true, JetStream: true, StoreDir: t.TempDir(), NoSigs: true, NoLog: true})
	if err != nil {
		t.Fatal(err)
	}
	ns.Start()
	t.Cleanup(func() { ns.Shutdown(); ns.WaitForShutdown() })
	if !ns.ReadyForConnections(patience) {
		t.Fatal("the server does not start")
	}
	nc, err := nats.Connect("", nats.InProcessServer(ns))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(patience))
	if err != nil {
		t.Fatal(err)
	}
	stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "D", Subjects: []string{"at", "due"}, AllowMsgSchedules: true})
	if err != nil {
		t.Fatal(err)
	}

	published := time.Now()
	schedule := nats.Header{"Nats-Schedule": {"@at " + published.UTC().Format(time.RFC3339Nano)}, "Nats-Schedule-Target": {"due"}}
	if _, err := js.PublishMsg(t.Context(), &nats.Msg{Subject: "at", Header: schedule}); err != nil {
		t.Fatal(err)
	}
	for ; time.Since(published) < patience; time.Sleep(10 * time.Millisecond) {
		if _, err := stream.GetLastMsgForSubject(t.Context(), "due"); err == nil {
			if waits := unusedPollInterval - time.Since(published); waits > pollInterval {
				t.Errorf("a job that is due can wait %v for the next look, want at most %v", waits, pollInterval)
			}
			return
		}
	}
	t.Fatal("the message never fell due")
}
