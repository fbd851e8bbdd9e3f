//go:build long

package behaviour

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAPlanIsChangedInAllQueues(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: `
queues:
  - {name: mail, fair_share: true, plans: {free: {in_flight: 1}, premium: {in_flight: 6}}}
  - {name: jobs, fair_share: true, plans: {free: {in_flight: 1}, premium: {in_flight: 6}}}
  - {name: gpu, fair_share: true, plans: {premium: {in_flight: 2}}}
  - {name: plain}
`})
		admin := harness.NewAgent(t, a.Dir, a.Admin).HTTP
		call := func(status int, method, path, body string) string {
			t.Helper()
			answer, text, err := a.Call(admin, method, path, []byte(body))
			if err != nil || answer.StatusCode != status {
				t.Fatalf("%s %s: %v, %s; want status %d", method, path, err, text, status)
			}
			return strings.TrimSpace(string(text))
		}
		plans := func() string {
			t.Helper()
			var found []string
			for _, queue := range []string{"gpu", "jobs", "mail", "plain"} {
				var p api.KeyPlan
				if err := json.Unmarshal([]byte(call(200, http.MethodGet, "/v1/queues/"+queue+"/keys/a%2Fb/plan", "")), &p); err != nil {
					t.Fatal(err)
				}
				found = append(found, p.Plan)
			}
			return strings.Join(found, ",")
		}
		const path = "/v1/keys/a%2Fb/plan"
		for _, c := range []struct{ method, body, answer, plans string }{
			{http.MethodPut, `{"plan":"premium"}`, `{"key":"a/b","plan":"premium","queues":["gpu","jobs","mail"]}`, "premium,premium,premium,"},
			{http.MethodPut, `{"plan":"free"}`, `{"key":"a/b","plan":"free","queues":["jobs","mail"],"removed_from":["gpu"]}`, ",free,free,"},
			{http.MethodPut, `{"plan":"free"}`, `{"key":"a/b","plan":"free","queues":["jobs","mail"]}`, ",free,free,"},
			{http.MethodDelete, "", `{"key":"a/b","plan":"","queues":["jobs","mail"]}`, ",,,"},
			{http.MethodDelete, "", `{"key":"a/b","plan":"","queues":[]}`, ",,,"},
		} {
			harness.Equal(t, c.method+" "+c.body, call(200, c.method, path, c.body), c.answer)
			harness.Equal(t, "the plans after "+c.method+" "+c.body, plans(), c.plans)
		}

		call(200, http.MethodPut, path, `{"plan":"premium"}`)
		for body, want := range map[string]string{`{"plan":"gold"}`: "use one of free, premium", `{}`: "the body has no plan field"} {
			if got := call(400, http.MethodPut, path, body); !strings.Contains(got, want) {
				t.Errorf("%s is answered with %s, want %q in it", body, got, want)
			}
		}
		harness.Equal(t, "the plans after refused calls", plans(), "premium,premium,premium,")
		harness.Equal(t, "the jobs without a tenant", call(200, http.MethodPut, "/v1/keys//plan", `{"plan":"free"}`), `{"key":"","plan":"free","queues":["jobs","mail"]}`)
		if answer, text, err := a.Call(a.HTTP, http.MethodDelete, path, nil); err != nil || answer.StatusCode != http.StatusNotFound {
			t.Errorf("on the app socket: %v, %s; want status 404", err, text)
		}
	})
}
