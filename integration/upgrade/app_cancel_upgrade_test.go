//go:build long

package upgrade

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// An older agent cannot use a definition with app_cancel: single, so it follows its own configuration. The new agent enforces the
// value, both while the old one leads and afterwards.
func TestAppCancelSingleDuringARollingUpgrade(t *testing.T) {
	released := harness.ReleasedAgent(t, harness.WithErasures)
	harness.Parallel(t)
	for _, before := range []bool{false, true} {
		t.Run(fmt.Sprint("from ", before), func(t *testing.T) {
			harness.Parallel(t)
			url := harness.StartNATS(t).URL
			old := harness.StartAgent(t, harness.Settings{ID: "old", NATS: url, Binary: released, YAML: fmt.Sprintf("queues: [{name: q, app_cancel: %v}]", before)})
			old.Publish("q", "x", api.HeaderID, "first")
			old.Publish("q", "x", api.HeaderID, "second")
			a := harness.StartAgent(t, harness.Settings{ID: "new", NATS: url, YAML: "queues: [{name: q, revision: 1, app_cancel: single}]"})
			harness.Eventually(t, "the old agent warns", harness.Timeout, func() bool { return strings.Contains(old.Stderr.String(), "unknown settings: app_cancel_single") })
			harness.Eventually(t, "the new definition is in force", harness.Timeout, func() bool { return strings.Contains(a.Stderr.String(), "(revision 1 set by new)") })
			a.WantJobCallError("POST", harness.JobsPath+"/purge", "", api.CodeForbidden, "app_cancel")
			if !before { // single must not be taken for true
				old.WantJobCallError("POST", harness.JobsPath+"/purge", "", api.CodeForbidden, "app_cancel")
				old.WantJobCallError("POST", harness.JobsPath+"/cancel", `{"id":"first"}`, api.CodeForbidden, "app_cancel")
			}
			cancel := func(id string) {
				harness.Eventually(t, "the new agent cancels "+id, harness.Timeout, func() bool {
					answer, _, err := a.Call(a.HTTP, http.MethodPost, harness.JobsPath+"/cancel", fmt.Appendf(nil, `{"id":%q}`, id))
					return err == nil && answer.StatusCode == http.StatusOK
				})
			}
			cancel("first")
			harness.Eventually(t, "one job is left", harness.Timeout, func() bool { return old.Queue("q").Waiting == 1 })

			old.Stop()
			cancel("second")
			a.WantJobCallError("POST", harness.JobsPath+"/purge", "", api.CodeForbidden, "app_cancel")
			harness.Eventually(t, "no job is left", harness.Timeout, func() bool { return a.Queue("q").Waiting == 0 })
		})
	}
}
