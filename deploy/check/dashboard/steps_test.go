package dashboard

import (
	"fmt"
	"net/http"
	"net/url"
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
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {store_dir: %q}}", t.TempDir()), queuesWithSteps)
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

func TestAPausedJobHasOneNameAndKeepsItsStepsWhenItIsDone(t *testing.T) {
	const tenant = "customer-3f2504e0-4f89-41d3-9a0c-0305e82c3301"
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {store_dir: %q}}", t.TempDir()), strings.Replace(queuesWithSteps, "steps: true", "steps: true, history: 1h", 1))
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
