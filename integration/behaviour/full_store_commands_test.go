//go:build long

package behaviour

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// fillNATS publishes to the stream OTHER until NATS refuses even an empty message.
func fillNATS(t *testing.T, server *harness.NATSServer) {
	js := server.JetStream()
	for _, size := range []int{256 << 10, 16 << 10, 1 << 10, 0} {
		for err := error(nil); err == nil; {
			_, err = js.Publish(t.Context(), "other", make([]byte, size))
		}
	}
}

func TestCommandsFreeRoomInAFullNATS(t *testing.T) {
	for name, limit := range map[string]string{"server": "jetstream: {max_file_store: 4MB}", "account": accountWith("max_file: 4MB")} {
		t.Run(name, func(t *testing.T) {
			harness.VirtualUnlessFullSize(t, func(t *testing.T) { freeRoomInAFullNATS(t, harness.StartNATSWith(t, limit)) })
		})
	}
}

func freeRoomInAFullNATS(t *testing.T, server *harness.NATSServer) {
	pool := harness.StartPool(t, server, 2, "queues: [{name: jobs, fair_share: true, history: 1h, limits: {max_schedules_per_key: 5}}]")
	a := pool.At(1 - pool.Leader())
	worker := a.App("jobs")
	server.CreateStream("OTHER", "other")
	a.Publish("jobs", "dead")
	a.SettleOne(worker.Hold(1)[0], api.Settlement{Result: "reject"})
	a.AwaitDead("jobs", 1)
	a.Publish("jobs", "backs off")
	a.SettleOne(worker.Hold(1)[0], api.Settlement{Result: "nack", Delay: "1h"})
	a.SetSchedule("", "yearly", "x", api.HeaderCron, "@yearly")
	for _, line := range []string{"pause jobs", "pause jobs --key paused", "pause jobs --kind mail", "weight jobs erased 2"} {
		a.MustRun(strings.Fields(line)...)
	}
	for _, key := range []string{"plain", "paused", "purged", "cancelled", "erased"} {
		a.Publish("jobs", key, api.HeaderKey, key)
	}
	a.Publish("jobs", "mail", api.HeaderKind, "mail")
	a.Publish("jobs", "delayed", api.HeaderKey, "cancelled", "Fairlead-Delay", "1h")
	fillNATS(t, server)
	time.Sleep(20 * time.Second) // the heartbeats expire

	for _, step := range []struct{ line, starts string }{
		{"purge jobs --key purged", ""},
		{"cancel jobs --key cancelled", ""},
		{"dead purge jobs --yes", ""},
		{"schedules delete jobs yearly", ""},
		{"erase jobs erased --yes", ""},
		{"resume jobs", "plain"},
		{"resume jobs --key paused", "paused"},
		{"resume jobs --kind mail", "mail"},
		{"wake jobs --all", "backs off"},
	} {
		fillNATS(t, server)
		if _, stderr, code := harness.Command(t, a, strings.Fields(step.line)...); code != 0 {
			t.Errorf("%s: %s", step.line, stderr)
		} else if step.starts != "" {
			fillNATS(t, server) // a publisher takes what the command has freed
			harness.Equal(t, "the job after "+step.line, harness.Payloads(worker.Take(1, 1))[0], step.starts)
			worker.Flush()
		}
	}

	if err := server.JetStream().DeleteStream(t.Context(), "OTHER"); err != nil {
		t.Fatal(err)
	}
	a.MustRun("pause", "jobs") // the late record of the resume must not end this pause
	time.Sleep(5 * time.Second)
	q := pool.At(pool.Leader()).Queue("jobs")
	if c := q.Controls; !q.Paused || q.Waiting+q.InFlight+q.Delayed+q.Dead > 0 || len(c.PausedKeys)+len(c.PausedKinds)+len(c.Weights) > 0 {
		t.Errorf("the queue ends as %+v with %+v", q.QueueSummary, c)
	}
	harness.WantText(t, strings.Join(server.Subjects("KV_fairlead"), " "), "kindpause.jobs.") // the record of the resume was written in the end
}
