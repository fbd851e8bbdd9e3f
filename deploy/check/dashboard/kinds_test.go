package dashboard

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

func TestTheJobListOpensOnUnfinishedJobsAndFiltersByKind(t *testing.T) {
	a := newAgent(t)
	a.batch("reports", `{"data":"x","key":"acme","id":"given-up","kind":"reports.render"}
{"data":"x","key":"acme","id":"under-way","kind":"reports.render"}
{"data":"x","key":"acme","id":"in-line","kind":"<i>mail</i>"}
{"data":"x","key":"acme","kind":"cleanup","delay":"5h"}
`)
	a.post(a.takeReport()+"/reject", url.Values{"reason": {"no template"}})
	a.takeReport()
	b := open(t, a, "light")
	b.reads("#dead", "reports.render")
	lacks := func(text string) {
		t.Helper()
		if shown := b.text(`document.querySelector('#jobs').innerText`); strings.Contains(shown, text) {
			t.Errorf("%s is in the list:\n%s", text, shown)
		}
	}
	b.show(a, "/queues/reports/jobs")
	for _, text := range []string{"under-way", "<i>mail</i>", "in 5 h"} {
		b.reads("#jobs", text)
	}
	lacks("given-up")
	for _, width := range []int64{phone, desktop} {
		b.resize(width)
		b.legible(fmt.Sprint("kinds-", width))
	}

	b.click("#jobs a", "reports.render")
	b.reads("main", "Of the kind reports.render")
	b.click("nav.chips a", "all")
	b.reads("#jobs", "given-up")
	lacks("in-line")
	b.click("#jobs a", "given-up")
	b.reads("[data-row=Details]", "reports.render")

	b.show(a, "/queues/reports/jobs")
	b.reads("#jobs", "cleanup")
	b.text(`document.querySelector('#jobs tr:has(a[title=cleanup]) td.name a').click(); ''`)
	b.reads(".verdict", "Delayed: it enters the queue")
	b.clean(a)
}
