package dashboard

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
)

// finish publishes a job to the queue reports, and completes it.
func (a *agent) finish(id, payload string) {
	a.t.Helper()
	a.run("publish", "reports", "--key", "acme", "--id", id, payload)
	a.run("pull", "reports", "--ack", "--wait", "30s")
}

func TestALostAnswerToRunAgainMakesNoSecondCopy(t *testing.T) {
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {store_dir: %q}}", t.TempDir()), queuesForSupport)
	a.finish("export-17", "x")
	b := operate(a, "/queues/reports/jobs?state=done")
	b.click("#jobs a", "export-17")
	page := b.text(`location.href`)
	b.intercept("/v1/queues/reports/rerun", `async (send) => { await send(); throw new TypeError('Failed to fetch'); }`)
	b.click("button", "Run again…")
	for range 2 {
		b.press("Run again")
		b.reads("#act", "outcome is unknown")
		b.listsJobs("waiting", "export-17")
	}
	b.legibleAtBothWidths("unknown")

	a.stop()
	a.start()
	b.visit(a.link())
	runAgain := func(copies string) {
		t.Helper()
		b.visit(page)
		b.click("button", "Run again…")
		b.press("Run again")
		b.reads("#act", "Its copy is job")
		b.listsJobs("waiting", copies)
	}
	runAgain("export-17")
	runAgain("export-17 export-17") // the outcome was known, so this is a new wish
}

func TestRunAgainFitsTheJob(t *testing.T) {
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {store_dir: %q}}", t.TempDir()), queuesForSupport)
	a.finish("large", strings.Repeat("x", 2000))
	a.finish("plain", "x")
	a.finish("celery", fmt.Sprintf(`{"body":%q,"headers":{"task":"mail","id":"celery"},"properties":{"delivery_info":{}}}`,
		base64.StdEncoding.EncodeToString([]byte(`[[],{},{}]`))))
	b := operate(a, "/")
	visit := func(id string) {
		t.Helper()
		b.show(a, "/queues/reports/jobs?state=done")
		b.click("#jobs a", id)
	}
	visit("plain")
	b.click("button", "Run again…")
	b.reads("#act", "runs from the start")
	b.lacks("#act", "Celery")
	visit("celery")
	b.click("button", "Run again…")
	b.reads("#act", "continues its chain")
	visit("large")
	b.reads(".heading", "more than history.max_payload")
	b.lacks("button", "Run again")
	b.legibleAtBothWidths("not-kept")
}
