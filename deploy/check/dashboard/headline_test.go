package dashboard

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

// failMail lets 19 attempts of the kind mail fail in the queue reports, beside jobs that succeed.
func (a *agent) failMail() {
	a.t.Helper()
	a.batch("reports", strings.Repeat(`{"data":"x","key":"acme","kind":"render"}`+"\n", 10))
	for range 10 {
		a.post(a.takeReport()+"/ack", nil)
	}
	a.batch("reports", strings.Repeat(`{"data":"x","key":"acme","kind":"mail"}`+"\n", 19))
	for range 19 {
		a.post(a.takeReport()+"/nack", url.Values{"delay": {"1h"}})
	}
}

// hurry makes each overview seem five seconds later than the one before, so that the headline takes up a cause with the next one.
func (b *browser) hurry() {
	b.t.Helper()
	b.rewrite("/overview", `body.at = new Date(Date.parse(body.at) + (window.ahead = (window.ahead ?? 0) + 5000)).toISOString()`)
}

func TestTheHeadlineNamesAKindAndTheTenants(t *testing.T) {
	a := defaultAgent(t)
	b := open(t, a, "light") // first, because the figures decay while a browser starts
	a.failMail()
	for key, n := range map[string]int{"anna": 40, "bert": 40, "carl": 1} {
		a.publish("reports", key, 0, n)
	}
	b.visit(a.link())
	b.reads(".verdict", "kind mail causes")
	b.reads(".verdict", "anna and bert are noisy")
	if top := a.run("top"); !strings.Contains(top, "kind mail causes") || !strings.Contains(top, "anna and bert are noisy") {
		t.Errorf("top says:\n%s", top)
	}
	a.run("pause", "reports", "--kind", "mail")
	b.reads(".verdict", "the kind mail was paused")
	b.reads(".verdict", "anna and bert are noisy")
	b.lacks(".verdict", "causes")
	b.legibleAtBothWidths("headline")
}

func TestTheHeadlineNamesTwoKindsThatFail(t *testing.T) {
	a := defaultAgent(t)
	b := open(t, a, "light")
	a.failMail()
	a.batch("reports", strings.Repeat(`{"data":"x","key":"acme","kind":"sms"}`+"\n", 19))
	for range 19 {
		a.post(a.takeReport()+"/nack", url.Values{"delay": {"1h"}})
	}
	b.visit(a.link())
	b.reads(".verdict", "kind mail causes")
	b.reads(".verdict", "kind sms causes")
}

func TestNamesInTheHeadlineKeepTheirPlaceAndTheFocus(t *testing.T) {
	a := defaultAgent(t)
	for key, n := range map[string]int{"anna": 40, "bert": 30, "carl": 1, "dora": 1} {
		a.publish("orders", key, 0, n)
	}
	b := operate(a, "/queues/orders")
	b.reads(".verdict", "anna and bert are noisy")
	b.text(`document.querySelector('.verdict a').focus(); ''`)
	a.publish("orders", "bert", 0, 20)
	b.reads(".verdict", "90 waiting")
	b.equals(`document.activeElement.textContent`, "anna")
	b.equals(`[...document.querySelectorAll('.verdict a')].map((n) => n.textContent)`, "anna,bert")
}

func TestAPausedTenantIsShownAsPaused(t *testing.T) {
	a := defaultAgent(t)
	a.publish("orders", "flood", 0, 100)
	a.publish("orders", "anna", 0, 1)
	b := operate(a, "/")
	b.mouseClick(b.centre("Change this tenant…"), 1)
	b.press("Pause")
	b.reads(".verdict", "the tenant flood was paused")
	b.lacks(".verdict", "noisy")
	b.press("Close")
	b.until("the focus on the button that took the other's place", `document.activeElement.textContent === 'Resume this tenant…'`)
	if top := a.run("top"); strings.Contains(top, "noisy)") || strings.Contains(top, "is noisy") || !strings.Contains(top, "paused") {
		t.Errorf("top says:\n%s", top)
	}

	a.run("pause", "reports", "--key", "idle", "--reason", "unpaid")
	b.reads(".verdict", "unpaid")
	b.legibleAtBothWidths("paused-tenants")
	b.show(a, "/queues/reports")
	b.click("main button", "Resume this tenant…")
	b.press("Resume")
	b.until("an empty headline", `!document.querySelector('main .verdict')`)
}

func TestABriefCauseNeverAppears(t *testing.T) {
	a := defaultAgent(t)
	b := operate(a, "/queues/orders")
	b.rewrite("/overview", `window.first ??= Date.parse(body.at);
		body.at = new Date(first + (window.after ?? 0)).toISOString();
		Object.assign(body.queues.find((q) => q.name === 'orders'), { dead: 7 + (window.after ?? 0), culprit: { kind: 'pdf', says: 'the kind pdf is slow' } })`)
	b.reads(`.tile[data-row="Dead letters"]`, "7")
	b.lacks("main", "Pause this kind…")
	b.text(`window.after = 5000; ''`)
	b.reads("main", "Pause this kind…")
}

func TestAResumedKindIsJudgedByItsNewAttempts(t *testing.T) {
	a := defaultAgent(t)
	b := operate(a, "/")
	a.failMail()
	b.show(a, "/queues/reports")
	b.click("main button", "Pause this kind…")
	b.press("Pause")
	b.reads("main", "The kind mail was paused")
	b.press("Close")
	b.click("main button", "Resume this kind…")
	b.press("Resume")
	b.until("the end of the pause", `!document.querySelector('main').innerText.includes('was paused')`)
	b.show(a, "/queues/reports") // a page that opens shows each cause at once
	b.reads("#kinds", "mail")
	b.equals(`document.querySelectorAll('main .verdict').length`, "0")
	if top := a.run("top"); strings.Contains(top, "kind mail causes") {
		t.Errorf("top says:\n%s", top)
	}
}

// Each step is the second of an overview, its causes, and what the headline then names and counts. A capital letter is a
// kind, a small one is a tenant, and a mark follows what is paused.
func TestTheRuleOfTheHeadline(t *testing.T) {
	type step struct {
		second       int
		causes, want string
	}
	b := open(t, defaultAgent(t), "light")
	b.text(`import('/headline.js').then(({ follow, pick }) => {
		const overview = (second, words) => {
			const some = (pattern) => words.filter((word) => pattern.test(word)).map((word) => word[0]);
			const [culprit, ...other_culprits] = some(/^[A-Z]$/).map((kind) => ({ kind }));
			const tenants = some(/^[a-z]$/).map((key) => ({ key, noisy: true }));
			const at = (name) => new Date(name.charCodeAt(0)).toISOString(); // later letters were paused later
			const paused_keys = some(/^[a-z]!/).map((key) => ({ key, at: at(key) }));
			const paused_kinds = some(/^[A-Z]!/).map((kind) => ({ kind, at: at(kind) }));
			return {
				at: new Date(1000 * second).toISOString(), status: { capsules: [], peers: [] },
				queues: [{ name: 'q', culprit, tenants, noisy: { tenants: tenants.length }, paused_kinds }],
				causes: { q: { other_culprits, paused_keys, paused_keys_total: paused_keys.length } },
			};
		};
		window.step = (second, causes) => {
			window.state = follow(window.state, overview(second, causes.split(' ')));
			const { named, counted } = pick(state);
			return named.map((cause) => cause.name + (cause.pause ? '!' : '')).join(' ') + (counted.length ? ' +' + counted.length : '');
		};
		return '';
	})`)
	for name, steps := range map[string][]step{
		"a page that opens shows what is there":  {{0, "b a K", "K a b"}},
		"a cause waits five seconds":             {{0, "", ""}, {1, "a K", ""}, {5, "a K", ""}, {6, "a K", "K a"}},
		"a break starts the wait again":          {{0, "", ""}, {1, "K", ""}, {4, "", ""}, {5, "K", ""}, {9, "K", ""}, {10, "K", "K"}},
		"a cause that has ended goes":            {{0, "a b", "a b"}, {1, "b", "b"}},
		"a new cause comes last":                 {{0, "b", "b"}, {1, "K a b", "b"}, {6, "K a b", "b K a"}, {7, "b a K", "b K a"}},
		"a pause is shown at once, and in place": {{0, "K a b", "K a b"}, {1, "K! K a! b c!", "K! a! b c!"}},
		"a resumed cause waits again":            {{0, "a", "a"}, {1, "a!", "a!"}, {9, "a", ""}, {14, "a", "a"}},
		"a failing kind and a slow one":          {{0, "K L", "K L"}},
		"four kinds":                             {{0, "K L M N", "K L M +1"}},
		"three of each sort":                     {{0, "b c d e K! f!", "K! b c d f! +1"}, {1, "a b c d e", "b c d +1"}, {6, "a b c d e", "b c d +2"}},
		"the latest pause is named":              {{0, "a! b! c!", "a! b! c!"}, {1, "a! b! c! d!", "b! c! d! +1"}},
	} {
		b.text(`window.state = undefined; ''`)
		for _, s := range steps {
			if got := b.text(fmt.Sprintf(`step(%d, %q)`, s.second, s.causes)); got != s.want {
				t.Errorf("%s: at second %d the headline has %q, want %q", name, s.second, got, s.want)
			}
		}
	}
}
