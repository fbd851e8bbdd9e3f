package dbtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// firstRelease is 1.2.0, the first release with the package outbox. It knows neither the clients' rows nor their marks.
const firstRelease = "ebf332f7"

// releasedTree returns the folder with the source and the agent of firstRelease.
func releasedTree(t *testing.T) string {
	t.Helper()
	longtest.WithBuildOf(t, firstRelease)
	tree, err := exec.CommandContext(t.Context(), repository+"/.ci/release-tree", firstRelease).Output()
	if err != nil {
		skipUnlessCI(t, "the release cannot be built: "+err.Error())
	}
	return strings.TrimSpace(string(tree))
}

// releasedRelay builds testdata/relay with the package in tree.
func releasedRelay(t *testing.T, tree string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile(name)
		check(t, err)
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(strings.Replace(string(text), "=> "+repository, "=> "+tree, 1)), 0o600))
	}
	program := filepath.Join(dir, "relay")
	build := exec.CommandContext(t.Context(), "go", "build", "-mod=mod", "-buildvcs=false", "-modfile", filepath.Join(dir, "go.mod"), "-o", program, "./testdata/relay")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}

// writeAdapterRows makes the Python adapter write a row without marks, one with a scaled priority, and one with an optional plan.
func writeAdapterRows(t *testing.T, d *database, a *agent) {
	t.Helper()
	const script = `import json
from fairlead_client.adapter.queues import Queues
def row(id, priority=0, plan=""):
    return Queues(None, "").row("mail", b"\0\xff", key="acme", kind="k", id=id, priority=priority, scale="nearest", plan=plan, plan_inherited=bool(plan))
print(json.dumps([row("plain"), row("scaled", priority=9), row("inherited", plan="gold")]))`
	rows, err := clientCommand(t, a, "python3", "-c", script).Output()
	check(t, err)
	d.exec(`insert into outbox (queue, tenant, payload, options)
		select r->>0, r->>1, (r->>2)::jsonb, (r->>3)::jsonb from json_array_elements($1::text::json) as r`, string(rows))
}

func TestMarkedRowsPassAnOlderRelayAndWaitForANewerAgent(t *testing.T) {
	t.Parallel()
	tree := releasedTree(t)
	relay, d, a := releasedRelay(t, tree), newDatabase(t, outbox.Postgres), startAgent(t, fullQueue)
	restartAs := func(binary string) {
		a.process.Signal(syscall.SIGTERM)
		<-a.process.Done()
		a.binary = binary
		a.start()
	}
	jobs := func() map[string][]any {
		got := map[string][]any{}
		for _, job := range a.jobs("mail") {
			got[job.ID] = []any{string(job.Payload()), job.ContentType, job.Priority}
		}
		return got
	}
	writeAdapterRows(t, d, a)

	restartAs(filepath.Join(tree, "fairlead"))
	out, _ := clientCommand(t, a, relay, d.source).CombinedOutput() // the output shows its failure
	for _, refusal := range []string{`unknown field "priority_scale"`, `unknown field "plan_optional"`} {
		if !strings.Contains(string(out), refusal) {
			t.Errorf("the relay does not report %s: %s", refusal, out)
		}
	}
	expect.Equal(t, "the jobs of the older agent", jobs(), map[string][]any{"plain": {"\x00\xff", "", 0}})
	expect.Equal(t, "the rows that wait", d.stats().Rows, 2)

	restartAs("")
	check(t, clientCommand(t, a, relay, d.source).Run())
	expect.Equal(t, "the jobs", jobs(), map[string][]any{"plain": {"\x00\xff", "", 0}, "scaled": {"\x00\xff", "", 1}, "inherited": {"\x00\xff", "", 0}})
}
