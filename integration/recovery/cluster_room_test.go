//go:build long

package recovery

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// awaitProblem waits until the status has a problem with one of the reasons, and a warning with all the words.
func awaitProblem(a *harness.Agent, reasons []string, words ...string) {
	a.T.Helper()
	harness.Eventually(a.T, fmt.Sprint("a problem ", reasons, " with ", words), harness.Timeout, func() bool {
		var s api.AgentStatus
		a.Get("/v1/status", &s)
		return slices.ContainsFunc(s.Problems, func(p api.Problem) bool { return slices.Contains(reasons, p.Reason) }) && a.HasWarning(words...)
	})
}

// wantRecovery requires that the agent takes jobs again, runs the given ones, and has no problem left.
func wantRecovery(a *harness.Agent, jobs []harness.BatchJob) {
	a.T.Helper()
	harness.Eventually(a.T, "a publish succeeds", harness.TimeLimit(time.Minute), func() bool {
		_, refusal := a.TryPublish("q", "after")
		return refusal == nil
	})
	a.WantRun(append(slices.Clone(jobs), harness.BatchJob{Data: "after"}))
	harness.Eventually(a.T, "the problems end", harness.Timeout, func() bool { return !a.HasWarning("cannot serve") })
}

// startAndFill starts an agent with a replicated queue that has no sizes, and publishes until NATS refuses a job.
func startAndFill(t *testing.T, c *harness.Cluster) (a *harness.Agent, accepted []harness.BatchJob) {
	a = harness.StartAgent(t, harness.Settings{NATS: c.URL, YAML: "queues: [{name: q, history: 1h, storage: {replicas: 3}}]"})
	a.MustRun("wait")
	for i := range 1000 {
		payload := fmt.Sprint(i, strings.Repeat("x", 100_000))
		if _, refusal := a.TryPublish("q", payload); refusal != nil {
			return a, accepted
		}
		accepted = append(accepted, harness.BatchJob{Data: payload})
	}
	t.Fatal("NATS never became full")
	return nil, nil
}

// At a server's own limit, the streams lose their leaders, so nothing can be deleted.
func TestAFullClusterIsNamedAndWorksAgainWithAHigherLimit(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartClusterWith(t, "jetstream: {max_file_store: 20MB}")
	a, accepted := startAndFill(t, c)
	awaitProblem(a, []string{"store_full"}, "NATS is full", "max_file_store")

	for _, n := range c.Nodes {
		text, err := os.ReadFile(n.Flags[1])
		if err == nil {
			err = os.WriteFile(n.Flags[1], []byte(strings.Replace(string(text), "20MB", "40MB", 1)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		n.Signal(syscall.SIGHUP)
	}
	wantRecovery(a, accepted)
}

// The account's limit counts all three copies.
func TestAClusterDrainsAtALimitOfTheAccount(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartClusterWith(t, "jetstream: {max_file_store: 20MB}\n"+
		"accounts: {APP: {jetstream: {max_file: 45MB}, users: [{user: app, password: app}]}}\nno_auth_user: app")
	a, accepted := startAndFill(t, c)
	a.WantRun(accepted)
	wantRecovery(a, nil)
}
