//go:build long

package behaviour

import (
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// withJobsOfKinds runs f on a queue that has a running, a retrying, a waiting and a delayed job in each of three groups.
// A group is a tenant and a kind. The function left lists the states of a group's unfinished jobs.
func withJobsOfKinds(t *testing.T, name string, f func(t *testing.T, a *harness.Agent, left func(group string) string)) {
	harness.RunVirtually(t, name, func(t *testing.T) {
		a := harness.StartTracked(t, "fair_share: true").Member
		publish := func(headers ...string) {
			for _, group := range [][2]string{{"acme", "mail"}, {"globex", "mail"}, {"acme", "mail.bulk"}} {
				a.Publish("q", "x", append(headers, api.HeaderKey, group[0], api.HeaderKind, group[1])...)
			}
		}
		publish()
		a.App("q").Hold(3)
		publish()
		for range 3 {
			a.RunNext(backOffForAnHour)
		}
		publish()
		publish(api.HeaderDelay, "1h")
		f(t, a, func(group string) string {
			var states []string
			for _, job := range a.ListJobs(group) {
				if !job.State.Ended() {
					states = append(states, string(job.State))
				}
			}
			slices.Sort(states)
			return strings.Join(states, " ")
		})
	})
}

const allFourStates = "delayed retrying running waiting"

func TestPurgeAndCancelByKind(t *testing.T) {
	for _, c := range []struct{ line, says, acme, globex string }{
		{"purge q --kind mail", "kind mail of queue q: 4 jobs removed", "delayed running", "delayed running"},
		{"purge q --kind mail --key acme", "2 jobs removed", "delayed running", allFourStates},
		{"cancel q --kind mail", "cancelled 6 waiting jobs and 2 running", "", ""},
		{"cancel q --kind mail --key acme", "cancelled 3 waiting jobs and 1 running", "", allFourStates},
		{"cancel q --kind Mail", "cancelled 0 waiting jobs and 0 running", allFourStates, allFourStates},
	} {
		withJobsOfKinds(t, c.line, func(t *testing.T, a *harness.Agent, left func(string) string) {
			harness.WantText(t, a.MustRun(strings.Fields(c.line)...), c.says)
			harness.Equal(t, "acme's mail", left("key=acme&kind=mail"), c.acme)
			harness.Equal(t, "globex's mail", left("key=globex&kind=mail"), c.globex)
			harness.Equal(t, "the other kind", left("kind=mail.bulk"), allFourStates)
		})
	}
	withJobsOfKinds(t, "a paused kind, in batches", func(t *testing.T, a *harness.Agent, left func(string) string) {
		a.MustRun("pause", "q", "--kind", "mail")
		a.App("q").Hold(1)
		a.App("q").WantEmpty()
		r := api.CancelRequest{Kind: new("mail"), Max: 3}
		for _, want := range []int{3, 3, 2} {
			got, err := a.AdminClient().Cancel(t.Context(), "q", r)
			if err != nil || got.Waiting+got.Running != want || got.More != (want == r.Max) {
				t.Fatalf("%+v, %v; want %d jobs", got, err, want)
			}
			r.Until = got.Until
		}
		harness.Equal(t, "the paused kind", left("kind=mail"), "")
		harness.Equal(t, "the other kind", left("kind=mail.bulk"), "delayed retrying running running")
		harness.Equal(t, "entries in held_back", len(a.Queue("q").HeldBack), 0)
	})
	withJobsOfKinds(t, "an invalid kind deletes nothing", func(t *testing.T, a *harness.Agent, left func(string) string) {
		for _, call := range []string{
			"purge?kind=", "purge?kind", "purge?kind=%20", "keys/acme/purge?kind=", "jobs/purge?kind=mail", `purge {"kind":"mail"}`,
			`cancel {"kind":""}`, `cancel {"kind":" ","key":"acme"}`, `cancel {"kind":null,"key":"acme"}`, `cancel {"kind":1,"key":"acme"}`,
			`cancel {"kind":"mail","seq":1}`, `cancel {"kind":"mail","id":"x"}`, `jobs/cancel {"kind":"mail","seq":1}`,
		} {
			path, body, _ := strings.Cut(call, " ")
			if refusal := a.AdminCall("POST", "/v1/queues/q/"+path, body, new(any)); refusal == nil || refusal.Code != api.CodeBadRequest {
				t.Errorf("%s: %v", call, refusal)
			}
		}
		for _, line := range []string{"purge q --kind=", "cancel q --kind= --key acme", "cancel q --kind mail --seq 1", "cancel q --kind mail --id x"} {
			_, _, code := harness.Command(t, a, strings.Fields(line)...)
			harness.Equal(t, "the exit code of "+line, code, 2)
		}
		harness.Equal(t, "acme's mail", left("key=acme&kind=mail"), allFourStates)
	})
}
