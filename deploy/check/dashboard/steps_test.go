package dashboard

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
)

const queuesWithSteps = `queues: [{name: reports, fair_share: true, steps: true}]
capsules: [{name: reports, queues: [reports], concurrency: 8}]
`

// putStep stores a step of the delivery with the given path.
func (a *agent) putStep(delivery, name, value string) {
	a.t.Helper()
	request, err := http.NewRequestWithContext(a.t.Context(), http.MethodPut, "http://agent/v1/"+delivery+"/steps/"+url.PathEscape(name), strings.NewReader(value))
	if err != nil {
		a.t.Fatal(err)
	}
	answer, err := a.http.Do(request)
	if err != nil {
		a.t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusCreated {
		a.t.Fatalf("step %s: status %d", name, answer.StatusCode)
	}
}

// A job's page shows the names and times of its steps, but not their values. A waiting job's page shows its estimates.
func TestAJobShowsItsStepsAndEstimates(t *testing.T) {
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()), queuesWithSteps)
	const ended = 20 // the leader estimates no start before it has seen this many jobs end
	a.publish("reports", "acme", 0, ended+1002)
	for range ended {
		a.post(a.takeReport()+"/ack", nil)
	}
	running := a.takeReport()
	a.putStep(running, "<i>plan</i>", `"secret"`)
	a.putStep(running, "read\u202e", `"secret"`)

	b := open(t, a, "light")
	b.visit(a.link())
	first := b.firstSeq("queue=reports&state=running")
	for _, width := range []int64{phone, desktop} {
		b.resize(width)
		b.show(a, fmt.Sprint("/queues/reports/jobs/", first))
		b.reads("[data-row=Steps] li:first-child", "<i>plan</i>")
		b.reads("[data-row=Steps] li:last-child", `read\u{202e}`)
		b.until("a time for each step", `document.querySelectorAll('[data-row=Steps] time[datetime]').length === 2`)
		if shown := b.text("document.body.innerText"); strings.Contains(shown, "secret") || strings.Contains(shown, "estimate") {
			t.Errorf("the running job's page shows %s", shown)
		}
		b.legible(fmt.Sprint("steps-", width))

		b.show(a, fmt.Sprint("/queues/reports/jobs/", first+1))
		b.reads("[data-row=Details]", "Next to start (estimate)")
		b.reads("[data-row=Details]", "Expected start")
		b.show(a, fmt.Sprint("/queues/reports/jobs/", first+3))
		b.reads("[data-row=Details]", "Behind about 2 jobs of all tenants (estimate)")
		b.show(a, fmt.Sprint("/queues/reports/jobs/", first+1001))
		b.reads("[data-row=Details]", "Behind at least 1,000 jobs of all tenants (estimate)")
		b.legible(fmt.Sprint("estimates-", width))
	}
	a.post(running+"/signals/%3Cb%3Eok/wait", url.Values{"timeout": {"3d"}})
	a.post(running+"/snooze", url.Values{"delay": {"3d"}, "pause": {"signal"}})
	b.show(a, fmt.Sprint("/queues/reports/jobs/", first))
	b.reads(".verdict", "Waiting for the signal “<b>ok” until")
	b.clean(a)
}

// The agent keeps only the start of an attempt's latest run, which follows the steps of its earlier runs.
func TestAnAttemptDoesNotStartAfterItsSteps(t *testing.T) {
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()), strings.Replace(queuesWithSteps, "steps: true", "steps: true, history: 1h", 1))
	a.publish("reports", "acme", 0, 1)
	run := a.takeReport()
	a.putStep(run, "plan", "1")
	a.post(run+"/nack", url.Values{"delay": {"20ms"}})
	run = a.takeReport()
	a.putStep(run, "draft", "2")
	a.putStep(run, "cool-off", `"2020-01-01T00:00:00Z"`)
	a.post(run+"/snooze", url.Values{"delay": {"20ms"}, "pause": {"sleep"}})
	run = a.takeReport()
	a.putStep(run, "send", "3")

	b := open(t, a, "light")
	b.visit(a.link())
	page := fmt.Sprint("/queues/reports/jobs/", b.firstSeq("queue=reports&state=running"))
	check := func(state string) {
		b.show(a, page)
		b.reads(".verdict", state)
		b.reads("[data-row=Steps]", "a sleep at its start")
		b.until("attempt 1 before its step, and attempt 2 at its first step", `(() => {
			const times = (row) => [...document.querySelectorAll('[data-row=' + row + '] li > div > time')].map((time) => time.dateTime);
			const [, first, second] = times('Timeline'), [plan, draft] = times('Steps');
			return first !== plan && Date.parse(first) <= Date.parse(plan) && second === draft;
		})()`)
		b.reads("[data-row=Timeline] li:nth-child(3)", "Its latest run began")
		b.legible("resumed-" + strings.Fields(state)[0])
	}
	check("Attempt 2 is running")
	a.post(run+"/ack", nil)
	check("Finished after 2 attempts")
	b.clean(a)
}

func TestAPausedJobHasOneNameAndKeepsItsStepsWhenItIsDone(t *testing.T) {
	const tenant = "customer-3f2504e0-4f89-41d3-9a0c-0305e82c3301"
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()), strings.Replace(queuesWithSteps, "steps: true", "steps: true, history: 1h", 1))
	a.publish("reports", tenant, 0, 30)
	done, sleeping := a.takeReport(), a.takeReport()
	a.putStep(done, "<i>plan</i>", `"secret"`)
	a.post(done+"/signals/review/wait", url.Values{"timeout": {"0s"}})
	a.post(done+"/ack", nil)
	a.post(sleeping+"/snooze", url.Values{"delay": {"1h"}, "pause": {"sleep"}})
	a.post(a.takeReport()+"/nack", url.Values{"delay": {"1h"}})

	b := open(t, a, "light")
	b.visit(a.link())
	b.resize(1280)
	b.show(a, "/queues/reports")
	b.until("one retrying and one paused job", `/Retrying\s+1\s+Paused\s+1\s+Delayed\s+0/.test(document.body.innerText)`)
	b.until("the tenant's button within its card", `(() => {
		const button = document.querySelector('tr[data-key] button');
		return button && button.getBoundingClientRect().right <= button.closest('table').parentElement.getBoundingClientRect().right;
	})()`)
	b.legible("paused-queue")
	for _, state := range []string{"paused", "retrying"} {
		b.show(a, "/queues/reports/jobs?state="+state)
		b.until("one "+state+" job", `[...document.querySelectorAll('tbody .badge')].map((badge) => badge.innerText).join() === '`+state+`'`)
	}
	b.show(a, fmt.Sprint("/queues/reports/jobs/", b.firstSeq("queue=reports&state=done")))
	b.reads("[data-row=Steps] li:first-child", "<i>plan</i>")
	b.reads("[data-row=Steps] li:last-child", "No signal review")
	if shown := b.text("document.body.innerText"); strings.Contains(shown, "secret") {
		t.Errorf("the job's page shows %s", shown)
	}
	b.legible("step-log")
}

func TestARetrySkipsLettersWithoutTheirStepsAndOffersARestart(t *testing.T) {
	const jobs = 20
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()),
		"queues: [{name: reports, steps: true, dead_letters: {overflow: ring}, storage: {step_bytes: 2MiB}}]\ncapsules: [{name: reports, queues: [reports]}]\n")
	a.publish("reports", "acme", 0, jobs)
	for range jobs { // the last ones fit only once the ring has deleted the steps of the first
		running := a.takeReport()
		a.putStep(running, "pay", `"`+strings.Repeat("x", 150_000)+`"`)
		a.post(running+"/reject", nil)
	}
	b := open(t, a, "light")
	b.visit(a.link())
	b.show(a, "/queues/reports/dead")
	b.until("the oldest letter", `((link) => link && (link.click(), true))(document.querySelector('#letters td.name a'))`)
	b.click("main button", "Retry")
	b.reads("#act .bad", "steps were deleted")
	b.legibleAtBothWidths("restart")
	b.press("Restart from the beginning")
	b.reads("main .verdict", "First in its tenant's line")

	b.show(a, "/queues/reports/dead")
	b.click("#groups button", "Retry…")
	b.press(fmt.Sprintf("Retry %d dead letters", jobs-1))
	b.reads("dialog", "Skipped, because their steps were deleted")
	b.press(b.text(`[...document.querySelectorAll('dialog button')].find((n) => n.textContent.startsWith('Restart')).textContent`))
	b.until("that all jobs are back", fmt.Sprintf(`fetch('/jobs?queue=reports&state=waiting').then((r) => r.json()).then((page) => page.jobs.length === %d)`, jobs))
	b.mu.Lock()
	b.problems = slices.DeleteFunc(b.problems, func(p string) bool { return strings.Contains(p, "409 (Conflict)") }) // the refused retry
	b.mu.Unlock()
	b.clean(a)
}
