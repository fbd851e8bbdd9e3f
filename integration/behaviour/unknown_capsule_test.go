//go:build long

package behaviour

import (
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAPullFromAQueueNamesAllItsCapsules(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: `
queues: [{name: orders}, {name: mail}]
capsules: [{name: main, queues: [orders]}, {name: both, queues: [mail, orders]}, {name: standby, queues: [orders]}]
`})
		c := harness.ClientOf(a.Socket)
		defer c.Close()
		for name, hint := range map[string]string{
			"orders": "the queue with this name is in capsules main, both and standby",
			"mail":   "the queue with this name is in capsule both",
			"other":  "fairlead status lists this agent's capsules",
		} {
			_, err := c.Pull(t.Context(), client.PullRequest{Capsule: name})
			want := &api.Error{Code: api.CodeUnknownCapsule, Message: `there is no capsule "` + name + `": ` + hint}
			if err == nil || err.Error() != want.Error() {
				t.Errorf("the error is %v, want %v", err, want)
			}
		}
	})
}
