//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestValidateChecksASetupIdentityForSetup(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const queues, update, purge = "queues: [{name: orders}]", "$JS.API.STREAM.UPDATE.FL_J_orders", "$JS.API.STREAM.PURGE.FL_Q_orders"
	shipped := harness.ReadText(t, "../../deploy/nats/setup.conf")
	server := harness.StartNATSWith(t, fmt.Sprintf(`authorization: {users: [
  {user: owner, password: owner}
  {user: setup, password: setup, %s}
  {user: partial, password: partial, %s}
  {user: older, password: older, %s}
]}`, shipped, strings.Replace(shipped, update, "unused", 1), strings.Replace(shipped, purge, "unused", 1)), nats.UserInfo("owner", "owner"))
	setup := harness.NewUserIdentity(t, "setup", server.URL, queues)
	validate := func(when string) {
		t.Helper()
		_, stderr, code := harness.Command(t, nil, "validate", "--connect", "--config", setup.File)
		if code != 0 || strings.Count(stderr, "\n") != 1 || !strings.Contains(stderr, "an agent cannot run as this user") {
			t.Errorf("%s: exit code %d\n%s", when, code, stderr)
		}
	}
	validate("before setup")
	if _, stderr, code := harness.Command(t, nil, "setup", "--config", setup.File); code != 0 {
		t.Fatalf("setup: exit code %d\n%s", code, stderr)
	}
	if _, err := server.Connect().Request("fl.q.orders.p0.acme", []byte("x"), harness.Timeout); err != nil {
		t.Fatal(err)
	}
	validate("after setup")
	harness.Equal(t, "jobs after the check", len(server.Subjects("FL_Q_orders")), 1)

	for user, want := range map[string]struct {
		code    int
		missing string
	}{"partial": {1, update}, "older": {0, purge}} {
		_, stderr, code := harness.Command(t, nil, "validate", "--connect", "--config", harness.NewUserIdentity(t, user, server.URL, queues).File)
		if code != want.code || strings.Count(stderr, "\n") != 2 || !strings.Contains(stderr, want.missing) {
			t.Errorf("without %s: exit code %d\n%s", want.missing, code, stderr)
		}
	}
}
