//go:build long

package behaviour

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// commandsByID lists the commands that change jobs by id. Each has the result that prepares a job for it, the states of
// such a job before and after the command, and what it prints for one job.
var commandsByID = []struct {
	line          string
	result        api.Settlement
	before, after api.JobState
	prints        string
}{
	{"cancel q", backOffForAnHour, api.JobRetrying, api.JobCancelled, "cancelled 1 waiting job"},
	{"wake q", backOffForAnHour, api.JobRetrying, api.JobWaiting, "woke 1 job"},
	{"dead retry q", api.Settlement{Result: api.Reject}, api.JobDead, api.JobWaiting, `"retried":1`},
	{"dead purge q", api.Settlement{Result: api.Reject}, api.JobDead, api.JobDead, `"purged":1`},
}

func TestACommandChangesNothingIfSeveralTenantsHaveTheID(t *testing.T) {
	for _, c := range commandsByID {
		t.Run(c.line, func(t *testing.T) {
			withSteps(t, "history: 1h", func(t *testing.T, q *harness.TrackedQueue) {
				a := q.Member
				for _, key := range []string{"globex", "", "acme"} {
					a.Publish("q", "x", api.HeaderKey, key, api.HeaderID, "may")
					a.RunNext(c.result)
				}
				if c.before == api.JobDead {
					a.AwaitDead("q", 3)
				}
				line := strings.Fields(c.line + " --id may")
				out, says, code := harness.Command(t, a, line...)
				if code != 2 || out != "" {
					t.Errorf("the exit code is %d, and the output %q", code, out)
				}
				harness.WantText(t, says, `("", "acme", "globex")`, "--key")
				for _, key := range []string{"globex", "", "acme"} { // each tenant still has its job
					harness.WantText(t, a.MustRun(append(line, "--key="+key)...), c.prints)
				}
			})
		})
	}
}

func TestAnIDOfOneTenantNeedsNoKey(t *testing.T) {
	for _, c := range commandsByID {
		t.Run(c.line, func(t *testing.T) {
			withSteps(t, "history: 1h", func(t *testing.T, q *harness.TrackedQueue) {
				a := q.Member
				a.Publish("q", "x", api.HeaderKey, "globex", api.HeaderID, "may")
				a.RunNext(api.Settlement{Result: api.Ack}) // the command cannot change a done job
				a.Publish("q", "x", api.HeaderKey, "acme", api.HeaderID, "may")
				a.RunNext(c.result)
				if c.before == api.JobDead {
					a.AwaitDead("q", 1)
				}
				harness.WantText(t, a.MustRun("job", "q", "--id", "may"), "acme", "globex")
				harness.WantText(t, a.MustRun(strings.Fields(c.line+" --id may")...), c.prints)
				harness.Equal(t, "the state", a.ListJobs("id=may&key=acme")[0].State, c.after)
			})
		})
	}
}
