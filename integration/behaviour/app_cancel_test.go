//go:build long

package behaviour

import (
	"net/http"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAppCancelSingleAllowsNoPurge(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "app_cancel: single, history: 1h").Member
		a.Publish("q", "x", "Fairlead-Key", "acme", "Fairlead-Id", "one")
		a.Publish("q", "x", "Fairlead-Key", "globex")
		a.WantJobCallError("POST", harness.JobsPath+"/purge", "", api.CodeForbidden, "app_cancel: true")
		answer, text, err := a.Call(a.HTTP, http.MethodPost, harness.JobsPath+"/cancel", []byte(`{"id":"one","key":"acme"}`))
		if err != nil {
			t.Fatal(err)
		}
		harness.Equal(t, "status of a cancel", answer.StatusCode, http.StatusOK)
		harness.WantText(t, string(text), `"waiting":1`)
		harness.Eventually(t, "the other tenant's job waits", harness.Timeout, func() bool { return a.Queue("q").Waiting == 1 })
	})
}
