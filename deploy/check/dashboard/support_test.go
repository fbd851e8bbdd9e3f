package dashboard

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const queuesForSupport = `queues:
  - name: reports
    fair_share: true
    history: {max_payload: 1KiB}
    schedules: [{name: nightly, cron: "@yearly", key: acme}]
`

// run runs a command of fairlead against the agent, and returns what it prints.
func (a *agent) run(args ...string) string {
	a.t.Helper()
	program, _ := binary() // startAgentWith has checked it
	out, err := exec.Command(program, append(args, "--socket", filepath.Join(a.dir, "a.sock"))...).CombinedOutput()
	if err != nil {
		a.t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}

func TestAnOperatorFindsADoneJobAndRunsItAgain(t *testing.T) {
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()), queuesForSupport)
	a.run("publish", "reports", "--key", "acme", "--id", "export-17", "<b>secret</b>")
	a.run("pull", "reports", "--ack", "--wait", "30s")

	b := open(t, a, "light")
	b.show(a, "/queues/reports/jobs?until=1h")
	b.reads("main", "No jobs")
	b.show(a, "/queues/reports/jobs?since=1h")
	b.reads("#jobs", " ms")
	for _, width := range []int64{phone, desktop} {
		b.resize(width)
		b.legible(fmt.Sprint("ended-jobs-", width))
	}
	b.click("#jobs a", "export-17")
	b.reads("main", "To see its payload or run it again")
	page := b.text(`location.href`)
	if shown := b.text(`fetch('/jobs?queue=reports&payload=true&seq=' + location.pathname.split('/').pop()).then((answer) => answer.text())`); strings.Contains(shown, "secret") {
		t.Errorf("an anonymous visitor gets the payload: %s", shown)
	}

	b.visit(a.link())
	b.visit(page)
	b.click("button", "Payload…")
	b.reads("#act", "<b>secret</b>")
	b.click("#act button", "Close")
	b.click("button", "Run again…")
	b.reads("#act", "runs from the start")
	b.text(`(() => { for (let i = 0; i < 2; i++) [...document.querySelectorAll('#act button')].find((n) => n.textContent === 'Run again')?.click(); return ''; })()`)
	b.reads("#act", "Its copy is job")
	if list := a.run("jobs", "reports", "--state", "waiting"); strings.Count(list, "export-17") != 1 {
		t.Errorf("a double click has made these copies:\n%s", list)
	}
	b.clean(a)
}

func TestAnOperatorPausesASchedule(t *testing.T) {
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()), queuesForSupport)
	b := open(t, a, "light")
	b.visit(a.link())
	b.show(a, "/queues/reports/tenant?key=acme")
	b.click("#schedules button", "Pause…")
	b.text(`document.getElementById('reason').value = '<i>wrong</i> totals'`)
	b.click("#act button", "Pause")
	b.reads("#act", "nightly is paused")
	b.click("#act button", "Close")
	b.reads("#schedules", "<i>wrong</i> totals")
	b.click("#schedules button", "Resume…")
	b.click("#act button", "Resume")
	b.reads("#schedules", "Pause…")
	b.clean(a)
}
