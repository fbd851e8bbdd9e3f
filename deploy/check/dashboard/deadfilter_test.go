package dashboard

import (
	"fmt"
	"testing"
)

// filterErrors types a text into the filter of the dead letters, and submits it.
func (b *browser) filterErrors(text string) {
	b.t.Helper()
	b.until("the filter", `document.getElementById('error-filter')`)
	b.text(fmt.Sprintf(`(() => { const box = document.getElementById('error-filter'); box.value = %q; box.form.requestSubmit(); return ''; })()`, text))
}

func TestAFilterByErrorLimitsTheListAndTheActions(t *testing.T) {
	a := newAgent(t)
	const wanted = "at <b>/send & 100%"
	a.fail("acme", "a", "mail", "timeout\n  "+wanted)
	a.fail("acme", "b", "mail", "timeout\n  at connect") // in the same group, and within the period of the other two
	a.fail("acme", "c", "mail", "timeout\n  "+wanted)
	a.fail("acme", "d", "mail", "no template")
	b := open(t, a, "light")
	b.visit(a.link())
	b.show(a, "/queues/reports/dead")
	b.filterErrors("no such text")
	b.reads("main", "No dead letters match.")
	b.filterErrors(wanted)
	b.listsDeadLetters("a c")
	b.reads("main", "2 dead letters in 1 group")
	for _, width := range []int64{phone, desktop} {
		b.resize(width)
		b.legible(fmt.Sprint("error-filter-", width))
	}
	const slash = `document.getElementById('error-filter').dispatchEvent(new KeyboardEvent('keydown', { key: '/', bubbles: true, cancelable: true }))`
	if !evaluate[bool](b, slash) {
		t.Error("a slash cannot be typed into the filter")
	}

	b.click("#groups button", "Delete…")
	b.reads("dialog", wanted)
	b.press("Delete 2 dead letters")
	b.reads("dialog", "2 dead letters deleted.")
	b.press("Close")
	b.text(`history.back(); ''`)
	b.until("the earlier filter", `document.getElementById('error-filter').value === 'no such text'`)
	b.filterErrors("")
	b.listsDeadLetters("b d")
	b.clean(a)
}

func TestBannersDoNotMoveTheButtonsOfDeadLetters(t *testing.T) {
	// While window.troubled is set, the page gets the overview of an agent that has lost NATS.
	const addTrouble = `(() => {
  const real = fetch;
  window.fetch = async (url, options) => {
    const answer = await real(url, options);
    if (url !== '/overview' || !window.troubled) return answer;
    const overview = await answer.json();
    overview.status.warnings = ['the agent has trouble'];
    overview.status.broker.connected = false;
    for (const queue of overview.queues) Object.assign(queue, { warnings: ['the queue has trouble'], held_back: [{ says: 'a limit is reached' }], paused: true });
    return new Response(JSON.stringify(overview), { headers: answer.headers });
  };
  return '';
})()`
	const places = `JSON.stringify([...document.querySelectorAll('#groups td button, #letters td button')].map((n) => n.getBoundingClientRect()).map((r) => [r.x, r.y]))`
	const lastIsFree = `(() => {
  const last = [...document.querySelectorAll('#letters button')].at(-1), r = last.getBoundingClientRect();
  return document.elementFromPoint(r.x + r.width / 2, r.y + r.height / 2) === last;
})()`
	a := newAgent(t)
	a.fail("acme", "a", "mail", "timeout")
	a.fail("acme", "b", "mail", "no template")
	for _, width := range []int64{desktop, phone} {
		b := open(t, a, "light")
		b.resize(width)
		b.visit(a.link())
		b.show(a, "/queues/reports/dead")
		b.listsDeadLetters("a b")
		b.reads("#groups", "timeout")
		b.text(addTrouble)
		stays := func(change, done string) {
			t.Helper()
			before := b.text(places)
			b.text(change + `; ''`)
			b.until(change, done)
			if after := b.text(places); after != before {
				t.Errorf("width %d, %s: the buttons move from %s to %s", width, change, before, after)
			}
		}
		stays(`window.troubled = true`, `['agent has trouble', 'queue has trouble', 'a limit is reached'].every((text) => document.body.innerText.includes(text))`)
		b.legible(fmt.Sprint("banners-", width))
		b.text(`scrollTo(0, document.documentElement.scrollHeight); ''`)
		b.until("the last button, clear of the banners,", lastIsFree)
		stays(`window.troubled = false`, `!document.body.innerText.includes('trouble')`)
		b.clean(a)
	}
}

func TestAGroupWithVaryingNumbersIsRetriedAsAWhole(t *testing.T) {
	a := newAgent(t)
	a.fail("acme", "a", "hook", "endpoint 17 not found")
	a.fail("acme", "other", "hook", "endpoint 17 not found in cache")
	a.fail("globex", "b", "hook", "endpoint 18 not found")
	b := open(t, a, "light")
	b.visit(a.link())
	b.show(a, "/queues/reports/dead")
	b.reads("main", "3 dead letters in 2 groups")
	b.click("#groups button", "Retry…")
	b.reads("dialog", "endpoint <*> not found")
	b.press("Retry 2 dead letters")
	b.listsJobs("waiting", "a b")
	b.listsDeadLetters("other")
	b.clean(a)
}
