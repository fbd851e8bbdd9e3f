//go:build long

package behaviour

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestPausingAnUnseenKindSaysSo(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, agents := harness.StartAgents(t, "queues: [{name: jobs}]", 1)
		a := agents[0]
		a.Publish("jobs", "x", api.HeaderKind, "ran")
		a.SettleOne(a.App("jobs").Hold(1)[0], api.Settlement{Result: "ack"})
		a.Publish("jobs", "x", api.HeaderKind, "waits")
		for kind, unseen := range map[string]bool{"ran": false, "waits": false, "Ran": true} {
			for range 2 {
				p := harness.AdminQueueCall[api.Paused](a, 200, "POST", "/kinds/"+kind+"/pause", "")
				if !p.Paused || strings.Contains(p.Note, "has not seen") != unseen {
					t.Errorf("pausing %s answers %+v", kind, p)
				}
			}
		}
	})
}
