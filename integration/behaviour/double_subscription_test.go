//go:build long

package behaviour

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// deliverTwice repeats every message on the subject, as if its stream had subscribed twice.
func deliverTwice(t *testing.T, server *harness.NATSServer, subject string) {
	server.Auth = []nats.Option{nats.NoEcho()}
	nc := server.Connect()
	if _, err := nc.Subscribe(subject, func(m *nats.Msg) { nc.PublishMsg(m) }); err != nil {
		t.Fatal(err)
	}
	nc.Flush()
}

func TestAQueueServesAlthoughItsStreamsAnswerTwice(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startResized(t, "jetstream: {domain: hub}", "")
		deliverTwice(t, q.server, q.info("FL_J_q").Config.Subjects[0])
		time.Sleep(15 * time.Second) // longer than the time between two audits
		harness.Equal(t, "problems", len(q.Queue("q").Problems), 0)
		q.finish(1, 10)

		deliverTwice(t, q.server, q.info("FL_Q_q").Config.Subjects[0])
		q.deploy("")
		q.finish(3, 10)
		q.App("q").WantEmpty()
	})
}
