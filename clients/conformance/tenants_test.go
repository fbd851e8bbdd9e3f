package conformance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

func TestTenants(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{{name: "no key means no tenant", queue: ", fair_share: true, history: 1h", run: lookupsWithoutKey}})
}

// lookupsWithoutKey runs "find QUEUE ID", which prints a line for job, wait and jobs each. A line says what the call
// has found with no key, with a null key, and with the client's way to search all tenants. That is the sorted keys of
// the jobs with "-" for no key, or "none" for an empty list, or "unknown" for an unknown_job that explains the missing key.
func lookupsWithoutKey(s *scene) {
	for _, m := range []client.Message{{ID: "both"}, {ID: "both", Key: "acme"}, {ID: "may", Key: "acme"}, {ID: "may", Key: "globex"}} {
		m.Data = []byte(quick)
		if _, err := s.app.Publish(s.Context(), s.queue, m); err != nil {
			s.Fatal(err)
		}
	}
	s.worker(1)
	s.finished()
	for id, want := range map[string]string{
		"may":  "job unknown unknown globex\nwait unknown unknown globex\njobs acme,globex none acme,globex\n",
		"both": "job - - acme\nwait - - acme\njobs -,acme - -,acme\n",
	} {
		cmd := exec.CommandContext(s.Context(), s.command[0], slices.Concat(s.command[1:], []string{"find", s.queue, id})...)
		cmd.Env = environ(s.socket)
		if out, err := cmd.CombinedOutput(); err != nil || string(out) != want {
			s.Errorf("find %s: %v\n%swant:\n%s", id, err, out, want)
		}
	}
}

// goFind is the Go program's "find". A list's nil key means all tenants, so the empty key stands for null.
func goFind(queue, id string) error {
	ctx := context.Background()
	one := func(job *api.Job, err error) string {
		if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code == api.CodeUnknownJob && strings.Contains(refusal.Message, "without a tenant") {
			return "unknown"
		} else if err != nil {
			return err.Error()
		}
		return keysOf([]api.Job{*job})
	}
	refs := []client.JobRef{{ID: id}, {ID: id, Key: nil}, {ID: id, AnyTenant: true}}
	fmt.Println("job", one(client.Job(ctx, queue, refs[0])), one(client.Job(ctx, queue, refs[1])), one(client.Job(ctx, queue, refs[2])))
	fmt.Println("wait", one(client.Wait(ctx, queue, refs[0])), one(client.Wait(ctx, queue, refs[1])), one(client.Wait(ctx, queue, refs[2])))
	line := "jobs"
	for _, key := range []*string{nil, new(""), nil} {
		list, err := client.Jobs(ctx, queue, api.JobQuery{ID: id, Key: key})
		if err != nil {
			return err
		}
		line += " " + keysOf(list.Jobs)
	}
	fmt.Println(line)
	return nil
}

func keysOf(jobs []api.Job) string {
	var keys []string
	for i := range jobs {
		keys = append(keys, cmp.Or(jobs[i].Key, "-"))
	}
	slices.Sort(keys)
	return cmp.Or(strings.Join(keys, ","), "none")
}
