package dashboard

import (
	"net/url"
	"strings"
	"testing"
)

// In an outage, an operator gets from the overview to the error behind a framework's retry, past the planned jobs.
func TestAFrameworksRetryLeadsToItsError(t *testing.T) {
	a := newAgent(t)
	a.batch("reports", strings.Repeat(`{"data":"x","key":"acme","delay":"24h"}`+"\n", 30)+`{"data":"x","key":"acme","id":"task-1","kind":"shop.report"}`+"\n")
	failed := a.takeReport()
	a.batch("reports", `{"data":"x","key":"acme","id":"task-1","kind":"shop.report","dedup":"none","delay":"1h","headers":{"x-fairlead-retry":"1"}}`+"\n")
	a.post(failed+"/ack", url.Values{"cause": {"error"}, "reason": {"ConnectionError('the shop is down')\n  File \"shop.py\", line 7"}})
	b := open(t, a, "light")
	b.visit(a.link())
	b.reads(`#queues [data-row=reports] [data-label=Retrying]`, "+ 1 delayed")
	b.reads(`#queues [data-row=reports] [data-label=Delayed]`, "31")
	b.legible("retries-overview")
	b.click("#queues a", "reports")
	b.reads(`.tile[data-row=Retrying] b`, "0")
	b.legible("retries-queue")
	b.click(".tile a", "+ 1 delayed")
	b.reads("#jobs", "the shop is down")
	if rows := b.text(`[...document.querySelectorAll('#jobs td[data-label=State]')].map((n) => n.textContent).join()`); rows != "delayedretry" {
		t.Errorf("the retries have the states %q", rows)
	}
	b.legible("retries-list")
	b.click("#jobs a", "task-1")
	b.reads(".verdict", "A retry by the app's framework")
	b.reads(".timeline", `File "shop.py", line 7`)
	b.legible("retries-job")
	b.resize(phone)
	b.legible("retries-job-phone")
	b.click("button", "Run now")
	b.reads(".verdict", "First in its tenant's line")
	b.click(".timeline a", "Show the earlier job")
	b.reads(".verdict", "Its attempt failed, and the app's framework handled the error")
	b.clean(a)
}
