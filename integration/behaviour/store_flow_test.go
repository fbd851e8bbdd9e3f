//go:build long

package behaviour

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// With js_ack_fc_v2, the subjects of flow control name the domain and the account.
func TestPermissionsCoverBothFormsOfFlowControl(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const yaml = "queues: [{name: q}]\n"
	for _, v2 := range []bool{false, true} {
		t.Run(fmt.Sprint("js_ack_fc_v2=", v2), func(t *testing.T) {
			harness.Parallel(t)
			rights := harness.PermissionsOf(t, yaml)
			if !v2 { // an identity from before the flag must stay valid
				rights = regexp.MustCompile(`.*\$JS\.FC\.\*.*\n`).ReplaceAllString(rights, "")
			}
			server := harness.StartNATSWith(t, fmt.Sprintf("feature_flags {js_ack_fc_v2: %t}\n"+
				"authorization: {users: [{user: owner, password: owner}, {user: worker, password: worker, %s}]}", v2, rights), nats.UserInfo("owner", "owner"))
			harness.NewUserIdentity(t, "owner", server.URL, yaml).MustSetUp(t)
			worker := harness.NewUserIdentity(t, "worker", server.URL, yaml)
			if _, stderr, code := harness.Command(t, nil, "validate", "--config", worker.File, "--connect"); code != 0 {
				t.Errorf("validate --connect: exit code %d, %s", code, stderr)
			}
			q := &harness.TrackedQueue{T: t, Server: server}
			answers, _ := countMessages(q, "$JS.FC.>", "")
			a := worker.Run(t)
			a.Submit("job")
			a.App("q").Take(1, 1)
			before := answers.Load()
			server.Flood(64, func(i int) string { return fmt.Sprint("$KV.fairlead.filler", i) }, func(int) string { return strings.Repeat("x", 64<<10) })
			violated := func() bool { return strings.Contains(strings.ToLower(a.Stderr.String()), "permissions violation") }
			harness.Eventually(t, "the agent answers flow control", harness.Timeout, func() bool { return answers.Load() > before || violated() })
			harness.Equal(t, "a permissions violation", violated(), false)
		})
	}
}
