//go:build long

package recovery

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The status answers "why does this agent not work on this queue?" in one line.
func TestWhyAnAgentDoesNotWorkOnAQueue(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server, log := harness.StartNATS(t), newHistory()
	a := join(t, log, calmSettings(server, "a", "", ", consumer_priority: 5"), workerOptions{})
	a.AwaitIdleReason()
	b := join(t, log, calmSettings(server, "b", "", ""), workerOptions{})
	holder, _ := awaitRoles(t, a, b)
	harness.Equal(t, "holder", holder.Name, a.Name)
	b.AwaitIdleReason("stands by", "a/main", fmt.Sprintf("fence %d", a.CapsuleQueue().Fence))
	a.AwaitIdleReason()
	standby := b.CapsuleQueue()
	harness.Equal(t, "holder that the standby shows", standby.LeaseHolder, "a/main")
	if standby.Fence == 0 || standby.LeaseAgeSeconds <= 0 {
		t.Errorf("the standby shows fence %d, held for %v s", standby.Fence, standby.LeaseAgeSeconds)
	}
	a.MustRun("pause", "jobs") // by one, for all
	for _, m := range []*member{a, b} {
		m.AwaitIdleReason("paused by an operator")
	}
	b.MustRun("resume", "jobs")
	a.AwaitIdleReason()
	b.AwaitIdleReason("stands by")
	b.app.crash()
	b.AwaitIdleReason("no app")
	b.app = startWorker(b.Agent, log, workerOptions{})

	js, err := jetstream.New(server.Connect())
	if err != nil {
		t.Fatal(err)
	}
	if err := js.DeleteKeyValue(t.Context(), "fairlead"); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*member{a, b} {
		m.AwaitIdleReason("bucket is missing", "setup")
	}
	server.Kill()
	for _, m := range []*member{a, b} {
		m.AwaitIdleReason("NATS cannot be reached")
	}
}
