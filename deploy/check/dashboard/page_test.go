package dashboard

import (
	"bytes"
	"context"
	"fmt"
	"image"
	_ "image/png"
	"strings"
	"testing"
	"time"
)

func background(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	return ctx
}

// The page shows a noisy neighbour within two seconds, and that the quiet tenants do not suffer. Nothing here depends on the speed of the
// machine: the first overview that is taken after the flood has to show it, and the page asks for one each second.
func TestNoisyNeighbour(t *testing.T) {
	a := newAgent(t)
	ctx, cancel := context.WithCancel(context.Background())
	working, quiet := a.work(ctx, 8, 10*time.Millisecond), a.trickle(ctx, 100*time.Millisecond, "anna", "bert", "carl")
	defer func() { cancel(); working(); quiet() }()
	b := open(t, a, "light")
	b.show(a, "/queues/orders")
	b.until("the quiet tenants", `document.querySelectorAll('tr[data-key]').length >= 3`)
	if b.text(`String([...document.querySelectorAll('tr[data-key] .badge.noisy')].filter((n) => !n.hidden).length)`) != "0" {
		t.Error("somebody is noisy before anybody is")
	}

	const noisy = `document.querySelector('tr[data-key="flood"] .badge.noisy:not([hidden])')`
	b.text(`(() => {
		const ask = fetch;
		window.before = []; // when the overviews were taken that came before the neighbour was shown
		window.fetch = async (...what) => {
			const answer = await ask(...what);
			if (!` + noisy + `) before.push(Date.parse((await answer.clone().json()).at));
			return answer;
		};
		return '';
	})()`)
	a.publish("orders", "flood", 1, 7000) // it must outlast the five seconds that the headline waits
	stored := time.Now().UnixMilli()
	b.until("the noisy neighbour", noisy)
	if n := evaluate[int](b, fmt.Sprintf("before.filter((at) => at > %d).length", stored)); n > 1 {
		t.Errorf("a noisy neighbour was shown with overview %d, want the first one", n)
	}
	// Its backlog is worked on, the quiet tenants' messages come in between, and the page says so in numbers.
	b.until("waits of both", `[...document.querySelectorAll('[data-row="Wait for a worker"] .legend b')].filter((n) => n.textContent !== '–').length === 2`)
	b.until("that the noisy one waits far longer", `fetch('/overview?test').then((r) => r.json()).then((o) => o.queues.find((q) => q.name === 'orders')).then((q) => q.noisy.waited_seconds > 3 * q.quiet.waited_seconds)`)
	b.until("the verdict", `/(is|are) noisy: .*Quiet tenants wait/.test(document.querySelector('.verdict')?.textContent)`)
	const asked = `performance.getEntriesByName(location.origin + '/overview').map((e) => e.startTime)`
	b.until("ten overviews", asked+`.length >= 10`)
	if pause := evaluate[float64](b, `Math.min(...`+asked+`.map((at, i, all) => at - all[i - 1]).slice(1))`); pause > 1500 {
		t.Errorf("the page asks every %.0f ms at best, want each second", pause)
	}
	b.clean(a)
}

func TestLiveInBothSchemes(t *testing.T) {
	a := newAgent(t)
	a.publish("orders", "acme", 0, 5)
	brightness := map[string]uint32{}
	for _, scheme := range []string{"light", "dark"} {
		b := open(t, a, scheme)
		b.until("the queue", `document.querySelector('#queues [data-row=orders]')`)
		b.until("what waits", `document.querySelector('.tile b').textContent.length > 0`)
		before := b.text(`document.querySelector('.tile b').textContent`)
		a.publish("orders", "acme", 0, 5)
		b.until("five more", `document.querySelector('.tile b').textContent !== '`+before+`'`)
		img, _, err := image.Decode(bytes.NewReader(b.shoot("")))
		if err != nil {
			t.Fatal(err)
		}
		r, g, bl, _ := img.At(5, img.Bounds().Max.Y-5).RGBA()
		brightness[scheme] = (r + g + bl) / 3
		if bad := b.text(contrast); bad != "" {
			t.Errorf("%s: text is hard to read: %s", scheme, bad)
		}
		b.clean(a)
	}
	if brightness["light"] < 0xc000 || brightness["dark"] > 0x3000 {
		t.Errorf("backgrounds: %x", brightness)
	}
}

// contrast finds text whose contrast with what is behind it is below 4.5.
const contrast = `(() => {
  const rgb = (s) => (s.match(/[\d.]+/g) || []).map(Number);
  const lum = ([r, g, b]) => [r, g, b].map((v) => { v /= 255; return v <= 0.03928 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4; }).reduce((n, v, i) => n + v * [0.2126, 0.7152, 0.0722][i], 0);
  const behind = (e) => { for (; e; e = e.parentElement) { const c = rgb(getComputedStyle(e).backgroundColor); if (c.length === 3 || c[3] === 1) return c; } return [255, 255, 255]; };
  const bad = new Set();
  const walk = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  for (let n; (n = walk.nextNode());) {
    const e = n.parentElement;
    if (!n.textContent.trim() || !e.checkVisibility() || e.closest('svg, noscript, script')) continue;
    const a = lum(rgb(getComputedStyle(e).color)), b = lum(behind(e));
    const ratio = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
    if (ratio < 4.5) bad.add(n.textContent.trim().slice(0, 40) + ' ' + ratio.toFixed(2));
  }
  return [...bad].join('; ');
})()`

// Keys and reasons are shown as text, whatever they are.
func TestHostileKeysAreText(t *testing.T) {
	a := newAgent(t)
	keys := []string{`<img src=x onerror=window.pwned=1>`, `<script>window.pwned=1</script>`, `"><b>x`, `' onload='pwned`, `__proto__`, `constructor`,
		"\u202egnitrevni", "zero\u200bwidth", "{{7*7}}", "a b", "_", "javascript:1", "&lt;i&gt;", "new\nline", ".."}
	for _, key := range keys {
		a.publish("orders", key, 1, 2)
	}
	a.publish("orders", "broken", 0, 1)
	ctx, cancel := context.WithCancel(context.Background())
	b := open(t, a, "light")
	b.show(a, "/queues/orders")
	b.until("all tenants", `document.querySelectorAll('tr[data-key]').length >= 14`)
	shown := b.text(`document.body.innerText`)
	for _, want := range []string{keys[0], keys[1], `\u{202e}gnitrevni`, `zero\u{200b}width`, `new\u{a}line`, "&lt;i&gt;"} {
		if !bytes.Contains([]byte(shown), []byte(want)) {
			t.Errorf("%q is not shown as text", want)
		}
	}
	allText := func() {
		t.Helper()
		if b.text(`String(window.pwned) + document.querySelectorAll('main img, main script, main b b, bdi *, td b').length`) != "undefined0" {
			t.Error("a key was taken for HTML")
		}
	}
	allText()
	for _, key := range []string{keys[0], keys[2], "__proto__", ".."} {
		b.search(key)
		b.click("#matches a", key)
		b.reads("#jobs", key)
		allText()
	}
	b.click("#menu a", "Overview")
	wait := a.work(ctx, 4, time.Millisecond)
	b.reads("#dead", "Hidden")
	b.visit(a.link())
	b.until("the dead letter", `document.getElementById('dead')?.innerText.includes('card expired <b>in</b> March')`)
	cancel()
	wait()
	allText()
	b.clean(a)
}

// Who came by the link of fairlead dashboard opens a dead letter, reads it, retries it, and its row goes. Others see no button.
func TestADeadLetterIsRetried(t *testing.T) {
	a := newAgent(t)
	ctx, cancel := context.WithCancel(context.Background())
	wait := a.work(ctx, 1, time.Millisecond)
	a.publish("orders", "broken", 0, 1)
	b := open(t, a, "light")
	const row = `document.querySelector('#dead tbody tr')`
	b.until("the dead letter", row)
	cancel()
	wait()
	if b.text(`String([...document.querySelectorAll('button')].filter((n) => n.matches('.act') && n.checkVisibility()).length)`) != "0" {
		t.Error("everybody sees buttons that are for operators")
	}

	b.visit(a.link())
	b.until("the button", `document.querySelector('#dead .act button')?.checkVisibility()`)
	b.text(`(() => { document.querySelector('#dead .act button').click(); return ''; })()`)
	b.until("the payload", `document.querySelector('dialog[open] pre')?.textContent === 'x'`)
	if said := b.text(`document.querySelector('dialog').innerText`); !strings.Contains(said, "card expired <b>in</b> March") || !strings.Contains(said, "rejected") {
		t.Errorf("the dead letter says %s", said)
	}
	if bad := b.text(contrast); bad != "" {
		t.Errorf("text is hard to read: %s", bad)
	}
	b.shoot("dead-letter.png")
	b.press("Retry")
	b.until("that it is back", `document.querySelector('dialog').innerText.includes('It is back in the queue')`)
	b.until("that its row is gone", `!`+row)
	b.show(a, "/queues/orders")
	b.until("that it waits", `document.querySelector('tr[data-key="broken"]')`)
	b.clean(a)
}

// An operator pauses a tenant, gives it a weight, and cancels its messages, which asks first.
func TestATenantIsChanged(t *testing.T) {
	a := newAgent(t)
	a.publish("orders", "a/b <i>", 0, 3)
	b := open(t, a, "dark")
	b.visit(a.link())
	b.show(a, "/queues/orders")
	const row = `document.querySelector('tr[data-key="a/b <i>"]')`
	change := func(choice string) {
		t.Helper()
		b.text(`(() => { document.querySelector('dialog').close(); ` + row + `.querySelector('.act button').click(); return ''; })()`)
		b.press(choice)
	}
	b.until("the button", row+`?.querySelector('.act button').checkVisibility()`)
	change("Pause")
	b.until("that it is paused", row+`.innerText.includes('paused')`)
	change("Resume")
	b.until("that it is not", `!`+row+`.innerText.includes('paused')`)
	change("Set its weight…")
	b.enter("#weight", "2.5")
	b.until("the weight", row+`.innerText.includes('2.5')`)
	b.text(`window.confirm = (question) => { window.asked = question; return false; }; ''`)
	change("Cancel its jobs…")
	b.until("a question", `window.asked?.includes('a/b <i>')`)
	b.text(`window.confirm = () => true; ''`)
	change("Cancel its jobs…")
	b.until("that they are gone", `document.querySelector('dialog').innerText.includes('Cancelled 3 waiting jobs')`)
	b.clean(a)
}

// The page says when the agent is away, and goes on by itself when it is back.
func TestTheAgentRestarts(t *testing.T) {
	a := newAgent(t)
	b := open(t, a, "dark")
	b.show(a, "/queues/orders")
	b.until("that it is live", `document.getElementById('link').textContent === 'live'`)
	a.kill()
	b.until("that it reconnects", `document.getElementById('link').textContent.startsWith('reconnecting')`)
	a.start()
	b.until("that it is live again", `document.getElementById('link').textContent === 'live'`)
	b.until("that the agent was started again", `document.getElementById('notices').innerText.includes('has restarted')`)
	a.publish("orders", "acme", 0, 7)
	b.until("what came after", `document.querySelector('tr[data-key="acme"]')`)
}

// The keyboard is enough, and screen readers are told what the pictures show.
func TestAccessible(t *testing.T) {
	a := newAgent(t)
	a.publish("orders", "acme", 0, 3)
	a.publish("orders", "zeta", 0, 5)
	b := open(t, a, "light")
	b.show(a, "/queues/orders")
	b.until("both tenants", `document.querySelectorAll('tr[data-key]').length === 2`)
	order := `[...document.querySelectorAll('tr[data-key]')].map((r) => r.dataset.key).join()`
	if got := b.text(order); got != "zeta,acme" {
		t.Errorf("order %s", got)
	}
	b.text(`(() => { const x = document.querySelector('#tenants th button'); x.focus(); x.click(); return ''; })()`)
	if got := b.text(order); got != "acme,zeta" {
		t.Errorf("sorted by tenant: %s", got)
	}
	b.until("a later overview", `new Promise((r) => setTimeout(() => r(true), 1200))`)
	if got := b.text(`document.activeElement.textContent + document.querySelector('#tenants th').getAttribute('aria-sort') + ` + order); got != "Tenantascendingacme,zeta" {
		t.Errorf("after an update focus and order are %s", got)
	}
	if got := b.text(`[...document.querySelectorAll('[role=img]')].filter((n) => !n.getAttribute('aria-label')).length + ' ' + [...document.querySelectorAll('th')].filter((n) => n.scope !== 'col').length + ' ' + document.documentElement.lang + ' ' + document.querySelectorAll('h1, h2').length`); got[:6] != "0 0 en" {
		t.Errorf("pictures without a name, heads without a scope, language: %s", got)
	}
	b.clean(a)
}

// 10,000 tenants: the largest show, the rest is counted, and the page stays quick.
func TestTenThousandTenants(t *testing.T) {
	a := newAgent(t)
	a.publishMany("orders", 10_000)
	a.publish("orders", "big", 1, 50)
	b := open(t, a, "light")
	b.show(a, "/queues/orders")
	b.until("the rest", `/and 9,977 more tenants/.test(document.body.innerText)`)
	b.until("the largest one first", `document.querySelector('tr[data-key]').dataset.key === 'big'`)
	if n := b.text(`String(document.querySelectorAll('*').length)`); len(n) > 4 {
		t.Errorf("the page has %s elements", n)
	}
	b.search("tenant09999") // it has no row
	b.click("#matches a", "tenant09999")
	b.reads("#jobs", "waiting")
	b.show(a, "/queues/orders/tenant?key=big")
	first := b.firstSeq("queue=orders&key=big")
	b.reads("#jobs", fmt.Sprint(first))
	b.click("a", "Next page")
	b.reads("#jobs", fmt.Sprint(first+49))
	b.clean(a)
}

// TestScreenshots makes the pictures of the documentation, when it is asked for them.
func TestScreenshots(t *testing.T) {
	if *screenshots == "" {
		t.Skip("-screenshots FOLDER makes them")
	}
	a := newAgent(t)
	ctx := background(t)
	quiet := a.trickle(ctx, 500*time.Millisecond, "anna", "bert", "carl", "dora")
	working := a.work(ctx, 12, 250*time.Millisecond)
	_, _ = quiet, working
	a.publish("orders", "zenith", 0, 3)
	b := open(t, a, "light")
	d := open(t, a, "dark")
	b.show(a, "/queues/orders")
	d.show(a, "/queues/orders")
	const premiumWaits = `Number(document.querySelector('[data-key=premium] [data-label=Waiting]')?.textContent ?? 0)`
	a.publish("orders", "premium", 1, 700)
	b.until("the backlog of premium", premiumWaits+" > 200")
	b.until("the end of that backlog", premiumWaits+" < 200")
	a.publish("orders", "flood", 1, 2400)
	a.publish("orders", "flood", 2, 600)
	b.until("that premium is idle", `!document.querySelector('[data-key=premium]')`)
	b.until("a while", `new Promise((r) => setTimeout(() => r(true), 25000))`)
	b.legible("dashboard-light")
	d.legible("dashboard-dark")
	d.resize(phone)
	d.until("narrow charts", `document.querySelector('canvas').width < 390`)
	d.legible("phone-queue")
	b.resize(desktop)
	for name, tab := range map[string]*browser{"desktop": b, "phone": d} {
		tab.click("#tenants a", "flood")
		tab.reads("#jobs", "flood")
		tab.legible(name + "-tenant")
		tab.click("#menu a", "Overview")
		tab.legible(name + "-overview")
		tab.click("#menu a", "Agent")
		tab.legible(name + "-agent")
	}
}
