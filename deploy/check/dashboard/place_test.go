package dashboard

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestAListStaysInViewAndKeepsTheFocus(t *testing.T) {
	a := defaultAgent(t)
	a.publish("reports", "acme", 0, 53)
	a.post(a.takeReport()+"/ack", nil)
	b := operate(a, "/queues/reports/tenant?key=acme")
	b.resize(desktop)
	b.reads("main", "Plan and budgets")
	const list = `document.querySelector('[data-row=Jobs]')`
	for _, c := range []struct {
		control string
		rows    int
		focus   string
	}{{"waiting", 25, "waiting"}, {"Next page", 25, "Next page"}, {"Next page", 2, "Jobs"}, {"done", 1, "done"}, {"Ran", 1, "Ran"}} {
		b.until(c.control, fmt.Sprintf(`((n) => n && (n.focus(), n.click(), true))([...%s.querySelectorAll('a, button')].find((n) => n.textContent === %q))`, list, c.control))
		b.until("the list after "+c.control, fmt.Sprintf(`document.querySelectorAll('#jobs tbody tr').length === %d`, c.rows))
		b.until("the focus on "+c.focus, fmt.Sprintf(`((n) => n.textContent === %[1]q || n.dataset.row === %[1]q)(document.activeElement)`, c.focus))
		b.equals(`((r) => scrollY > 0 && r.top < innerHeight && r.bottom > 100)(`+list+`.getBoundingClientRect())`, "true")
	}
}

func TestTheNextPageKeepsTheScrollPosition(t *testing.T) {
	a := defaultAgent(t)
	a.publish("reports", "acme", 0, 53)
	b := operate(a, "/queues/reports/tenant?key=acme")
	b.resize(desktop)
	const link = `[...document.querySelectorAll('[data-row=Jobs] a, [data-row=Jobs] button')].find((n) => n.textContent === 'Next page')`
	const firstRow = `document.querySelector('#jobs tbody tr')?.textContent`
	b.until("the end of the first page", `((n) => Boolean(n) && (n.focus(), scrollTo(0, 1e6), true))(`+link+`)`)
	b.until("the click", `((n) => Boolean(n) && (window.before = {y: scrollY, row: `+firstRow+`}, n.click(), true))(`+link+`)`)
	b.until("the second page", `document.querySelectorAll('#jobs tbody tr').length === 25 && `+firstRow+` !== before.row && document.activeElement === `+link)
	b.equals(`before.y > 0 && Math.abs(scrollY - before.y) < 100`, "true")
}

func TestTheFocusIsNeverUnderTheHeader(t *testing.T) {
	a := defaultAgent(t)
	a.publish("reports", "acme", 0, 25)
	b := operate(a, "/queues/reports/jobs")
	b.resize(desktop)
	b.reads("#jobs", "acme")
	b.equals(`((link) => {
		scrollBy(0, link.getBoundingClientRect().top - 20);
		link.focus();
		return link.getBoundingClientRect().top >= document.querySelector('header').getBoundingClientRect().bottom;
	})(document.querySelector('#jobs td a'))`, "true")
}

func TestTheSlashSelectsTheOldSearch(t *testing.T) {
	b := operate(defaultAgent(t), "/search?q=old")
	b.text(`document.body.dispatchEvent(new KeyboardEvent('keydown', { key: '/', bubbles: true })); ''`) // chromedp would also type the slash
	if err := chromedp.Do(b.ctx, chromedp.KeyEvent("new")); err != nil {
		t.Fatal(err)
	}
	b.equals(`document.getElementById('search').value`, "new")
}

func TestOnAPhoneATickMovesNoRowAndTheFocusReturns(t *testing.T) {
	a := defaultAgent(t)
	a.fail("acme", "a", "mail", "no template")
	a.fail("acme", "b", "mail", "no template")
	b := operate(a, "/queues/reports/dead")
	b.resize(phone)
	b.reads("#groups", "no template")
	b.listsDeadLetters("a b")
	const top = `document.querySelector('#letters tbody tr').getBoundingClientRect().top + scrollY`
	before := b.text("String(" + top + ")")
	b.click("#letters input", "")
	b.equals(top, before)
	b.legible("ticked")

	b.text(`((n) => { n.focus(); n.click(); return ''; })(document.querySelector('#letters td button'))`)
	b.press("Retry")
	b.listsDeadLetters("b")
	b.press("Close")
	b.until("the focus in the list", `document.activeElement.dataset.row === 'Dead letters'`)
}

func TestSearchResultsSayTheirAgeAndOutlastBack(t *testing.T) {
	a := defaultAgent(t)
	a.batch("reports", `{"data":"order 4711","id":"first"}`+"\n")
	running := a.takeReport()
	b := operate(a, "/")
	b.enter("#search", "4711")
	b.finds("first")
	b.reads(`[data-row="In payloads"]`, "These results are from")
	a.post(running+"/reject", nil)
	a.batch("reports", `{"data":"order 4711","id":"second"}`+"\n")
	b.click("#contents a", "first")
	b.reads(".verdict", "rejected")
	b.text(`history.back(); ''`)
	b.finds("first")
	b.click("button", "Search again")
	b.reads("#contents", "second")
	b.reads("#contents", "dead")
}

func TestSearchResultsShowTheMatchAndTellTenantsApart(t *testing.T) {
	prefix := strings.Repeat("customer-", 6)
	a := defaultAgent(t)
	for key, order := range map[string]string{"east": "4711", "west": "147110"} {
		a.batch("reports", fmt.Sprintf(`{"data":%q,"key":%q,"id":%q}`+"\n", `{"note":"<b>rush</b>","order":`+order+`}`, prefix+key, key))
	}
	b := operate(a, "/")
	b.enter("#search", "4711")
	b.reads("#contents", `"<b>rush</b>","order":4711}`)
	b.reads("#contents", `"order":147110}`)
	b.equals(`[...document.querySelectorAll('#contents mark')].map((n) => n.textContent)`, "4711,4711")
	b.legibleAtBothWidths("matches")
	b.resize(phone)
	b.reads("#contents [data-label=Queue]", "reports")
	b.equals(`[...document.querySelectorAll('#contents :is([data-label=Tenant], [data-label=Queue])')]
		.map((n) => n.checkVisibility() && n.scrollWidth <= n.clientWidth && n.textContent.slice(-4)).sort()`, "east,orts,orts,west")
	a.stop()
	if strings.Contains(a.log.String(), "rush") {
		t.Errorf("the log has a payload:\n%s", a.log.String())
	}
}

func TestTheSearchSuggestsTenantsInAnyCase(t *testing.T) {
	a := defaultAgent(t)
	a.fail("AcmeCorp", "a", "mail", "no template")
	a.run("pause", "orders", "--key", "ACMEcorp")
	b := operate(a, "/")
	b.enter("#search", "acmecorp")
	b.reads("#matches", "ACMEcorp")
	b.click("#matches a", "AcmeCorp")
	b.equals(`location.search`, "?key=AcmeCorp")
}

func TestATimeOfDayIsTheLastSuchTime(t *testing.T) {
	b := open(t, defaultAgent(t), "light")
	for _, c := range [][2]string{
		{`'23:00', false`, "3 23:00"}, {`'00:10', false`, "4 00:10"}, {`'2021-01-04 23:00', false`, "4 23:00"},
		{`'23:30', true, new Date(2021, 0, 3, 23).toISOString()`, "3 23:30"}, {`'09:00', true, new Date(2021, 0, 4).toISOString()`, "4 09:00"},
	} {
		got := b.text(`import('/times.js').then(({ withZone }) => {
			const real = Date;
			window.Date = class extends real { constructor(...parts) { super(...(parts.length ? parts : [2021, 0, 4, 0, 30])); } };
			const time = new real(withZone(` + c[0] + `));
			window.Date = real;
			return time.getDate() + ' ' + time.toTimeString().slice(0, 5);
		})`)
		if got != c[1] {
			t.Errorf("at 00:30 on day 4, %s is day %s, want %s", c[0], got, c[1])
		}
	}
}
