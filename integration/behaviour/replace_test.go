//go:build long

package behaviour

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Of the versions of a message that wait only the newest one comes, whichever agents they went to.
func TestReplace(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		server, yaml := harness.StartNATS(t), "queues: [{name: orders}]"
		one, two := harness.StartAgent(t, harness.Settings{ID: "one", NATS: server.URL, YAML: yaml}), harness.StartAgent(t, harness.Settings{ID: "two", NATS: server.URL, YAML: yaml})
		for i, a := range []*harness.Agent{one, two, one, two} {
			a.MustRun("publish", "orders", "--id", "doc", "--key", "acme", "--replace", fmt.Sprint(i))
		}
		one.MustRun("publish", "orders", "--id", "doc", "--key", "globex", "--replace=1m", "another tenant's")
		one.BatchText("orders", []byte(`{"id":"doc","key":"acme","replace":true,"data":"4"}`+"\n"+`{"id":"doc","key":"acme","replace":"5m","data":"newest"}`))
		app := two.App("orders")
		harness.Equal(t, "what is left", fmt.Sprintf("%q", harness.Payloads(app.Hold(2))), `["another tenant's" "newest"]`)
		app.WantEmpty()
	})
}
