package dashboard

import (
	"fmt"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// enter replaces the text of a field, and presses the Enter key in it.
func (b *browser) enter(selector, text string) {
	b.t.Helper()
	b.until("the field "+selector, fmt.Sprintf(`((n) => n && (n.focus(), n.select(), true))(document.querySelector(%q))`, selector))
	if _, err := chromedp.Call(b.ctx, input.InsertText, input.InsertTextParams{Text: text}); err != nil {
		b.t.Fatal(err)
	}
	b.pressEnter()
}

func (b *browser) pressEnter() {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, chromedp.KeyEvent(kb.Enter)); err != nil {
		b.t.Fatal(err)
	}
}

// centre waits for a visible button with this text, and returns its position in the window.
func (b *browser) centre(text string) []float64 {
	b.t.Helper()
	button := fmt.Sprintf(`[...document.querySelectorAll('button')].find((n) => n.textContent === %q && n.checkVisibility())`, text)
	b.until("the button "+text, button)
	return evaluate[[]float64](b, `((r) => [r.x + r.width / 2, r.y + r.height / 2])(`+button+`.getBoundingClientRect())`)
}

// mouseClick clicks at a position. The count is 2 for the second click of a double click.
func (b *browser) mouseClick(at []float64, count int) {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, chromedp.MouseClickXY(at[0], at[1], chromedp.ClickCount(count))); err != nil {
		b.t.Fatal(err)
	}
}

// intercept passes the page's requests whose address has a text through a function of JavaScript. That function gets
// another one, which sends the request, and returns the answer.
func (b *browser) intercept(part, function string) {
	b.t.Helper()
	b.text(fmt.Sprintf(`{ const real = fetch; window.fetch = (url, o) => (url.includes(%q) ? (%s)(() => real(url, o)) : real(url, o)); ''; }`, part, function))
}

// hold delays the requests whose address has a text, until the script release() runs.
func (b *browser) hold(part string) {
	b.t.Helper()
	b.text(`window.released = new Promise((resolve) => { window.release = resolve; }); ''`)
	b.intercept(part, `(send) => released.then(send)`)
}

// rewrite changes the JSON answers to the requests whose address has a text. The statements get an answer as body.
func (b *browser) rewrite(part, statements string) {
	b.t.Helper()
	b.intercept(part, `async (send) => {
		const answer = await send(), body = await answer.json();
		`+statements+`;
		return new Response(JSON.stringify(body), { headers: answer.headers });
	}`)
}

// lacks checks that no element of a selector shows a text.
func (b *browser) lacks(selector, text string) {
	b.t.Helper()
	if evaluate[bool](b, fmt.Sprintf(`[...document.querySelectorAll(%q)].some((n) => n.innerText.includes(%q))`, selector, text)) {
		b.t.Errorf("%s shows %q. The page says:\n%s", selector, text, b.text("document.body.innerText"))
	}
}

// equals checks the value of an expression of JavaScript.
func (b *browser) equals(expression, want string) {
	b.t.Helper()
	if got := b.text("String(" + expression + ")"); got != want {
		b.t.Errorf("%s is %q, want %q", expression, got, want)
	}
}

// legibleAtBothWidths is legible for a phone and then for a desktop.
func (b *browser) legibleAtBothWidths(name string) {
	b.t.Helper()
	for _, width := range []int64{phone, desktop} {
		b.resize(width)
		b.legible(fmt.Sprint(name, "-", width))
	}
}

// operate opens a page of the agent as an operator.
func operate(a *agent, path string) *browser {
	a.t.Helper()
	b := open(a.t, a, "light")
	b.visit(a.link())
	b.show(a, path)
	b.reads("#user", "Operator")
	return b
}
