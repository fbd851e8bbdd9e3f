package dashboard

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

func TestABulkActionSaysOnlyWhatItKnows(t *testing.T) {
	const (
		unknown = "The agent’s answer did not arrive, so the outcome is unknown."
		lose    = `(send) => send().then(() => Promise.reject(new TypeError('lost')))`
		refuse  = `async () => new Response('{"error":{"message":"NATS is away"}}', { status: 503 })`
	)
	a := defaultAgent(t)
	b := operate(a, "/")
	for _, c := range []struct{ verb, of, path string }{
		{"Delete", "", "/dead/purge"}, {"Retry", "", "/dead/retry"}, {"Delete", " selected", "/dead/1"}, {"Retry", " selected", "/dead/retry"},
	} {
		a.run("purge", "reports", "--yes")
		a.fail("acme", c.verb+c.of, "mail", "no template")
		b.show(a, "/queues/reports/dead")
		b.click("#letters input", "")
		b.intercept(c.path, `(send) => answer(send)`)
		b.click("main button", c.verb+c.of+"…")
		for _, try := range [][2]string{{refuse, "NATS is away"}, {lose, unknown}} {
			b.text(`window.answer = ` + try[0] + `; ''`)
			b.press(c.verb + " 1 dead letter")
			b.reads("#act-status", try[1])
			b.equals(`((n) => n.className + ': ' + n.textContent)(document.getElementById('act-status'))`, "bad: "+try[1])
		}
	}
}

func TestARestartSignsOutAndClosesDialogs(t *testing.T) {
	a := defaultAgent(t)
	a.fail("acme", "a", "mail", "no template")
	b := operate(a, "/queues/reports/dead")
	b.click("#letters button", "Open")
	b.reads("#act pre", "x")
	a.stop()
	a.start()
	b.asksToSignIn()
	b.equals(`document.querySelector('dialog').open`, "false")
	for range 2 {
		b.reads("#view", "You are signed out, because the agent has restarted")
		b.lacks("body", "dashboard.anonymous")
		b.show(a, "/")
	}
	b.asksToSignIn()
	b.legibleAtBothWidths("restarted")
}

func TestAJobKeepsItsFirstAttempt(t *testing.T) {
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()),
		"dashboard: {}\n"+strings.Replace(queues, "max_attempts: 2", "max_attempts: 14, backoff: [0s]", 1))
	a.batch("reports", `{"data":"x","id":"export"}`+"\n")
	fail := func(from, to int) {
		for n := from; n <= to; n++ {
			a.post(a.takeReport()+"/nack", url.Values{"reason": {fmt.Sprintf("error %d.", n)}})
		}
	}
	fail(1, 12)
	if story := a.run("job", "reports", "--id", "export"); strings.Count(story, "\n  error") != 12 {
		t.Errorf("want all twelve errors in\n%s", story)
	}
	a.stop() // the next leader finds the first attempt in the history
	a.start()
	fail(13, 14)
	b := operate(a, "/")
	b.click("#dead a", "export")
	b.reads(".timeline", "error 14.")
	b.equals(`[...document.querySelectorAll('.timeline li')].slice(1, 4).map((n) => (n.querySelector('pre') ?? n).textContent).join(' ')`,
		"error 1. 2 attempts, not kept error 4.")
	b.equals(`document.querySelectorAll('.timeline pre').length`, "12")
	if story := a.run("job", "reports", "--id", "export"); !strings.Contains(story, "error 1.") || !strings.Contains(story, "2 attempts") {
		t.Errorf("want the first error and the gap in\n%s", story)
	}
}

func TestACancelledJobSaysWhyItCannotRunAgain(t *testing.T) {
	a := defaultAgent(t)
	a.publish("reports", "acme", 0, 1)
	b := operate(a, "/")
	seq := b.firstSeq("queue=reports")
	a.run("cancel", "reports", "--key", "acme", "--yes")
	b.show(a, fmt.Sprint("/queues/reports/jobs/", seq))
	b.reads(".heading", "It cannot run again, because cancelled jobs keep no payload")
}

func TestAPlanIsAssignedFromTheTableOfTenants(t *testing.T) {
	a := startAgentWith(t, "llm-1", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()), "dashboard: {}\n"+plannedQueue)
	a.publish("llm", "acme", 0, 1)
	b := operate(a, "/queues/llm")
	b.click("#tenants button", "Change")
	b.press("Assign a plan…")
	b.reads("#act", "default, free")
	b.enter("#plan", "free")
	b.reads("#act", "acme has the plan free.")
}
