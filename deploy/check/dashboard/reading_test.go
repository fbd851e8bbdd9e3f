package dashboard

import (
	"fmt"
	"testing"
)

func TestLongRunsShowTheirSeconds(t *testing.T) {
	a := newAgent(t)
	for _, seconds := range []string{"122", "148", "179.6", "7500"} {
		a.batch("reports", fmt.Sprintf(`{"data":"x","id":%q}`+"\n", seconds))
		a.post(a.takeReport()+"/ack", nil)
	}
	b := open(t, a, "light")
	b.rewrite("/jobs?", `for (const { id, attempts: [run] } of body.jobs) run.started_at = new Date(Date.parse(run.ended_at) - 1000 * id).toISOString()`)
	b.click("#queues a", "reports")
	b.click(".tabs a", "Jobs")
	b.click(".chips a", "done")
	b.until("four jobs", `document.querySelectorAll('#jobs tbody tr').length === 4`)
	b.equals(`[...document.querySelectorAll('#jobs [data-label=Ran]')].map((n) => n.textContent).sort()`, "2 h 5 min,2 min 2 s,2 min 28 s,3 min")
	b.click("#jobs a", "148")
	b.reads(".timeline", "Ran for 2 min 28 s")
}

func TestTheHeadlineNamesThreeNoisyTenants(t *testing.T) {
	a := newAgent(t)
	for i, key := range []string{"anna", "bert", "carl", "dora"} {
		a.publish("orders", key, 0, 4-i)
	}
	b := open(t, a, "light")
	b.rewrite("/overview", `const queue = body.queues.find((q) => q.name === 'orders');
		queue.noisy.tenants = window.noisy ?? 0;
		queue.tenants.forEach((tenant, i) => { tenant.noisy = i < window.noisy; })`)
	b.hurry()
	for n, want := range []string{"anna is noisy", "anna and bert are noisy", "anna, bert and carl are noisy", "anna, bert, carl and 1 more tenant are noisy"} {
		b.text(fmt.Sprintf(`window.noisy = %d; ''`, n+1))
		b.reads(".verdict", want)
	}
	b.legibleAtBothWidths("noisy")
}

func TestTheFocusStaysOnItsRow(t *testing.T) {
	a := newAgent(t)
	a.publish("orders", "acme", 0, 1)
	a.publish("orders", "zeta", 0, 2)
	b := operate(a, "/queues/orders")
	inOrder := func(keys string) {
		t.Helper()
		b.until(keys, fmt.Sprintf(`[...document.querySelectorAll('tr[data-key]')].map((r) => r.dataset.key).join() === %q`, keys))
	}
	const focused = `document.activeElement.closest('tr')?.dataset.key + ' ' + document.activeElement.nodeName`
	inOrder("zeta,acme")
	b.text(`document.querySelector('tr[data-key=acme] button').focus({ preventScroll: true }); ''`)
	a.publish("orders", "acme", 0, 2)
	inOrder("acme,zeta")
	b.equals(focused, "acme BUTTON")
	a.publish("orders", "zeta", 0, 2)
	inOrder("zeta,acme")
	b.equals(focused, "acme BUTTON")
}

func TestEveryPageSaysHowToSignInAgain(t *testing.T) {
	a := newAgent(t)
	b := operate(a, "/queues/orders")
	const advice = `To sign in again, run "fairlead dashboard"`
	b.lacks("body", advice)
	a.stop()
	a.start()
	b.reads("#notices", advice)
	b.legibleAtBothWidths("signed-out")
	for _, path := range []string{"/", "/agent", "/search?q=x", "/queues/orders/jobs", "/queues/orders/jobs/1", "/queues/orders/dead", "/queues/orders/tenant?key=x"} {
		b.show(a, path)
		b.reads("#notices", advice)
	}
	b.visit(a.link())
	b.reads("#user", "Operator")
	b.lacks("body", advice)
}
