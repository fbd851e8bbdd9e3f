package dashboard

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

func TestAnOperatorPausesABrokenKindAndWakesAJob(t *testing.T) {
	const broken = "<i>billing</i>/send_invoice"
	a := newAgent(t)
	b := open(t, a, "light") // first, because the figures decay while a browser starts
	a.batch("reports", strings.Repeat(`{"data":"x","key":"acme","kind":"reports.render"}`+"\n", 11))
	a.takeReport() // a running job keeps the capsule in use
	for range 10 {
		a.post(a.takeReport()+"/ack", nil)
	}
	for i := range 20 {
		a.batch("reports", fmt.Sprintf(`{"data":"x","key":"acme","id":"invoice-%d","kind":%q}`+"\n", i, broken))
		a.post(a.takeReport()+"/nack", url.Values{"reason": {"no template"}, "delay": {"1h"}})
	}
	look := func(name string) {
		for _, width := range []int64{phone, desktop} {
			b.resize(width)
			b.legible(fmt.Sprint("incident-", name, "-", width))
		}
	}
	b.visit(a.link())
	b.reads(".verdict", "the kind "+broken+" causes")
	b.reads("main", "Capsule reports of agent")
	b.show(a, "/agent")
	b.reads("#capsules", "failing")
	look("agent")

	b.show(a, "/queues/reports")
	b.click("#kinds button", "Pause…")
	b.press("Pause")
	b.reads("#act", broken+" is paused")
	b.show(a, fmt.Sprint("/queues/reports/jobs/", b.firstSeq("queue=reports&id=invoice-0")))
	b.reads("main", "Run now")
	look("job")
	b.click("button", "Run now")
	b.reads(".verdict", "is paused")
	a.batch("reports", `{"data":"x","key":"acme","kind":"reports.render"}`+"\n")
	a.takeReport() // it overtakes the woken job, which the leader then counts as held back

	b.show(a, "/queues/reports")
	b.reads("main", fmt.Sprintf("the kind %q is paused", broken))
	if title := b.text(`document.querySelector('h1').innerText`); !strings.Contains(title, "1 kind paused") || strings.Contains(title, "at a limit") {
		t.Errorf("the title is %q", title)
	}
	look("queue")
	b.click("#kinds button", "Resume…")
	b.press("Resume")
	b.reads("#act", "not paused any more")
	a.takeReport()
	b.clean(a)
}
