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
	b.reads("main", "The kind "+broken+" was paused")
	b.reads("main", "holds back at least 1 job")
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

func TestTheDiagnosisComesFirstWithItsAction(t *testing.T) {
	a := newAgent(t)
	b := open(t, a, "light")
	expect := func(what, expression string) {
		t.Helper()
		if !evaluate[bool](b, "Boolean("+expression+")") {
			t.Errorf("not true: %s", what)
		}
	}
	look := func(name string) {
		for _, width := range []int64{phone, desktop} {
			b.resize(width)
			b.legible(fmt.Sprint("diagnosis-", name, "-", width))
		}
	}
	b.visit(a.link())
	a.batch("reports", strings.Repeat(`{"data":"x","key":"anna","kind":"render"}`+"\n", 11))
	a.takeReport()
	for range 10 {
		a.post(a.takeReport()+"/ack", nil)
	}
	for i := range 19 {
		a.batch("reports", fmt.Sprintf(`{"data":"<b>to olga</b>","key":"acme","id":"mail-%d","kind":"mail"}`+"\n", i))
		a.post(a.takeReport()+"/nack", url.Values{"reason": {"no template"}, "delay": {"1h"}})
	}
	for _, path := range []string{"/", "/queues/reports"} {
		b.show(a, path)
		b.reads(".verdict", "kind mail causes")
		expect("the diagnosis has a button, and precedes the tiles", `document.querySelector('.verdict:has(button) ~ .tiles')`)
	}
	expect("the top charts are those with the agent's history", `document.querySelector('.pair h2').textContent === 'Backlog'`)
	look("queue")
	b.click("main button", "Pause this kind…")
	b.press("Pause")
	b.reads("#act", "mail is paused")

	a.batch("reports", strings.Repeat(`{"data":"x","key":"acme","kind":"mail"}`+"\n", 9)+`{"data":"x","key":"acme","kind":"render"}`+"\n")
	a.takeReport()
	b.show(a, "/queues/reports")
	b.reads("main", "9 jobs")
	expect("one banner names the kind", `[...document.querySelectorAll('.notice, .verdict')].filter((n) => n.textContent.includes('mail')).length === 1`)
	look("paused")

	b.show(a, fmt.Sprint("/queues/reports/jobs/", b.firstSeq("queue=reports&id=mail-0")))
	b.click("button", "Payload…")
	b.reads("#act", "<b>to olga</b>")
	look("payload")

	a.batch("reports", `{"data":"a later try","key":"acme","kind":"later","delay":"5h"}`+"\n")
	b.show(a, "/queues/reports/jobs?state=delayed")
	b.reads("#jobs", "later")
	b.text(`document.querySelector('#jobs td.name a').click(); ''`)
	b.click("button", "Payload…")
	b.reads("#act", "a later try")
	b.clean(a)
}
