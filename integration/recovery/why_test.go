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
	a := join(t, log, calm(server, "a", "", ", consumer_priority: 5"), habits{})
	a.SaysWhy()
	b := join(t, log, calm(server, "b", "", ""), habits{})
	holder, _ := rolesOf(t, a, b)
	harness.Equal(t, "holder", holder.Name, a.Name)
	b.SaysWhy("stands by", "a/main", fmt.Sprintf("fence %d", a.Place().Fence))
	a.SaysWhy()
	standby := b.Place()
	harness.Equal(t, "holder that the standby shows", standby.LeaseHolder, "a/main")
	if standby.Fence == 0 || standby.LeaseAgeSeconds <= 0 {
		t.Errorf("the standby shows fence %d, held for %v s", standby.Fence, standby.LeaseAgeSeconds)
	}
	a.Must("pause", "jobs") // by one, for all
	for _, m := range []*member{a, b} {
		m.SaysWhy("paused by an operator")
	}
	b.Must("resume", "jobs")
	a.SaysWhy()
	b.SaysWhy("stands by")
	b.app.crash()
	b.SaysWhy("no app")
	b.app = work(b.Agent, log, habits{})

	js, err := jetstream.New(server.Connect())
	if err != nil {
		t.Fatal(err)
	}
	if err := js.DeleteKeyValue(t.Context(), "fairlead"); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*member{a, b} {
		m.SaysWhy("bucket is missing", "setup")
	}
	server.Kill()
	for _, m := range []*member{a, b} {
		m.SaysWhy("NATS cannot be reached")
	}
}
