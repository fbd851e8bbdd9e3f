package dashboard

import (
	"fmt"
	"net/url"
	"testing"
)

// markupError would run a script, and would complain in the console, if the page took it for HTML.
const markupError = `TimeoutError: <img src=x onerror="console.error('ran')"> mail & more`

// fail makes a dead letter in the queue reports.
func (a *agent) fail(key, id, kind, why string) {
	a.t.Helper()
	a.batch("reports", fmt.Sprintf(`{"data":"x","key":%q,"id":%q,"kind":%q}`+"\n", key, id, kind))
	a.post(a.takeReport()+"/reject", url.Values{"reason": {why}})
}

// listsJobs waits until the queue reports has exactly these ids in a state.
func (b *browser) listsJobs(state, ids string) {
	b.t.Helper()
	b.until(state+" jobs "+ids, fmt.Sprintf(
		`fetch('/jobs?queue=reports&state=%s').then((r) => r.json()).then((page) => page.jobs.map((job) => job.id).sort().join(' ') === %q)`, state, ids))
}

func (b *browser) listsDeadLetters(ids string) {
	b.t.Helper()
	b.until("the dead letters "+ids, fmt.Sprintf(`[...document.querySelectorAll('#letters td.name')].map((n) => n.innerText).join(' ') === %q`, ids))
}

func TestOneErrorsGroupIsRetried(t *testing.T) {
	for _, width := range []int64{desktop, phone} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			a := newAgent(t)
			a.fail("acme", "a1", "mail.send", markupError+"\n  at connect")
			a.fail("acme", "longer", "mail.send", markupError+" after 30 s")
			a.fail("globex", "a2", "mail.send", markupError+"\n  at write")
			a.fail("initech", "other", "billing.render_invoice", markupError)
			a.fail("acme", "a3", "mail.send", markupError)
			b := open(t, a, "light")
			b.resize(width)
			b.show(a, "/queues/reports/dead")
			b.reads("main", "open the link that fairlead dashboard prints")
			b.visit(a.link())
			b.click("#queues a", "5")
			b.reads("main", "5 dead letters in 3 groups")
			b.reads("#groups", markupError)
			b.listsDeadLetters("a1 longer a2 other a3")
			b.legible(fmt.Sprint("groups-", width))

			b.click("#groups button", "Retry…")
			b.reads("dialog", "Retry 3 dead letters?")
			b.reads("dialog", markupError)
			b.legible(fmt.Sprint("group-retry-", width))
			a.fail("acme", "late", "mail.send", markupError) // it was not counted, so it stays
			b.press("Retry 3 dead letters")
			b.reads("dialog", "3 jobs put back.")
			b.listsJobs("waiting", "a1 a2 a3")
			b.listsDeadLetters("longer other late")
			if evaluate[bool](b, `Boolean(document.querySelector('main img, dialog img'))`) {
				t.Error("an error became HTML")
			}
			b.clean(a)
		})
	}
}

func TestGroupsAndSelectionsAreDeletedOrRetried(t *testing.T) {
	a := newAgent(t)
	for _, id := range []string{"a", "b"} {
		a.fail("acme", id, "mail", "")
	}
	for _, id := range []string{"c", "d", "e", "f"} {
		a.fail("acme", id, "mail", "no template "+id)
	}
	b := open(t, a, "dark")
	b.visit(a.link())
	b.show(a, "/queues/reports/dead")
	b.click("#groups a", "(no error)")
	b.listsDeadLetters("a b")
	b.click("#groups button", "Delete…")
	b.press("Delete 2 dead letters")
	b.reads("dialog", "2 dead letters deleted.")
	b.press("Close")
	b.click("a", "Show all groups")
	b.listsDeadLetters("c d e f")

	toggle := func(selector string) { b.text(fmt.Sprintf(`document.querySelector(%q).click(); ''`, selector)) }
	toggle(".toolbar [type=checkbox]")
	toggle("#letters tr:nth-child(2) input")
	toggle("#letters tr:nth-child(4) input")
	b.reads(".toolbar", "2 selected")
	if got := b.text(`[...document.querySelectorAll('main [type=checkbox]')].map((box) => Number(box.checked)).join('')`); got != "01010" {
		t.Errorf("the boxes are %s", got)
	}
	for _, width := range []int64{phone, desktop} {
		b.resize(width)
		b.legible(fmt.Sprint("selection-", width))
	}
	b.click("button", "Retry selected…")
	b.press("Retry 2 dead letters")
	b.listsJobs("waiting", "c e")
	b.listsDeadLetters("d f")
	b.press("Close")
	toggle("#letters tr:nth-child(2) input")
	b.click("button", "Delete selected…")
	b.press("Delete 1 dead letter")
	b.listsDeadLetters("d")
	b.clean(a)
}

func TestAJobIsEitherDelayedOrRetrying(t *testing.T) {
	a := newAgent(t)
	a.batch("reports", `{"data":"x"}`+"\n"+`{"data":"x"}`+"\n"+`{"data":"x","delay":"5h"}`+"\n")
	for range 2 {
		a.post(a.takeReport()+"/nack", url.Values{"delay": {"1h"}})
	}
	b := open(t, a, "light")
	shows := func(retrying, delayed string) {
		t.Helper()
		b.until("2 retrying and 1 delayed", fmt.Sprintf(`document.querySelector(%q)?.textContent === '2' && document.querySelector(%q).textContent === '1'`, retrying, delayed))
	}
	shows("[data-row=reports] [data-label=Retrying]", "[data-row=reports] [data-label=Delayed]")
	b.show(a, "/queues/reports")
	shows(".tile[data-row=Retrying] b", ".tile[data-row=Delayed] b")
	b.clean(a)
}
