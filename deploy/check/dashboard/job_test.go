package dashboard

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Widths of the window, in pixels.
const desktop, phone = 1320, 390

// layout finds a page that is wider than its window, and words that are split over two lines.
const layout = `(() => {
  const bad = document.documentElement.scrollWidth > innerWidth ? ['the page scrolls sideways'] : [];
  const walk = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  const range = new Range();
  for (let n; (n = walk.nextNode());) {
    for (const word of n.data.matchAll(/\w+/g)) {
      range.setStart(n, word.index);
      range.setEnd(n, word.index + word[0].length);
      if (new Set([...range.getClientRects()].map((r) => Math.round(r.bottom))).size > 1) bad.push(word[0] + ' is split');
    }
  }
  return bad.join('; ');
})()`

// legible checks the contrast and layout of the page, and takes its picture if pictures are wanted.
func (b *browser) legible(name string) {
	b.t.Helper()
	if bad := b.text(contrast) + b.text(layout); bad != "" {
		b.t.Errorf("%s is hard to read: %s", name, bad)
	}
	if *screenshots != "" {
		b.shoot(name + ".png")
	}
}

// firstSeq returns the sequence of the first job of a list.
func (b *browser) firstSeq(query string) uint64 {
	b.t.Helper()
	return uint64(evaluate[float64](b, `fetch('/jobs?`+query+`').then((r) => r.json()).then((page) => page.jobs[0].seq)`))
}

// post makes a call without a body on the app socket.
func (a *agent) post(path string, query url.Values) []byte {
	a.t.Helper()
	answer, err := a.http.Post("http://agent/v1/"+path+"?"+query.Encode(), "", nil)
	if err != nil {
		a.t.Fatal(err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode >= http.StatusBadRequest {
		a.t.Fatalf("%s: %d %s, %v", path, answer.StatusCode, body, err)
	}
	return body
}

// takeReport starts the next job of the queue reports, and returns the path of its delivery.
func (a *agent) takeReport() string {
	a.t.Helper()
	var d delivery
	line := a.post("capsules/reports/pull", url.Values{"max": {"1"}, "wait": {"30s"}, "lease": {"5m"}})
	if err := json.Unmarshal(line, &d); err != nil || d.Token == "" {
		a.t.Fatalf("pulled %q, %v", line, err)
	}
	return "messages/" + d.Token
}

// An operator searches for an id, reads its error, retries it, and sees it finish.
func TestAJobIsFoundAndRetried(t *testing.T) {
	a := newAgent(t)
	number := 17
	for _, width := range []int64{desktop, phone} {
		for _, scheme := range []string{"light", "dark"} {
			name, id := fmt.Sprintf("%d-%s", width, scheme), fmt.Sprint("order-", number)
			number++
			t.Run(name, func(t *testing.T) {
				b := open(t, a, scheme)
				b.resize(width)
				findAndRetry(a, b, id, name)
			})
		}
	}
}

func findAndRetry(a *agent, b *browser, id, picture string) {
	const failure = "TemplateError: unclosed <b> in invoice.html\n  at render (invoice.js:42)\n  at handle (worker.js:17)"
	a.batch("reports", fmt.Sprintf(`{"data":"x","key":"acme","id":%q}`+"\n", id))
	for _, reason := range []string{"the renderer answered 503", failure} {
		a.post(a.takeReport()+"/nack", url.Values{"reason": {reason}, "delay": {"1ms"}})
	}
	b.visit(a.link())
	b.reads("#dead", id)
	b.search(id)
	b.reads("#jobs", "dead")
	b.legible("search-" + picture)
	b.click("#jobs a", id)
	b.reads(".timeline", "answered 503")
	b.reads(".timeline", failure)
	b.legible("dead-" + picture)

	b.click("button", "Retry")
	b.reads(".verdict", "First in its tenant's line")
	running := a.takeReport()
	b.reads("h1", "running")
	a.post(running+"/ack", url.Values{"output": {`{"title":"<b>Invoice</b>","number":9007199254740993}`}})
	b.reads("h1", "done")
	b.reads("[data-row=Output]", "<b>Invoice</b>")
	b.reads("[data-row=Output]", "9007199254740993")
	b.legible("done-" + picture)
	b.clean(a)
}

// Everybody may read why a job waits. Its progress and the cancel button are for operators.
func TestJobsAreExplainedAndCancelled(t *testing.T) {
	a := newAgent(t)
	a.publish("reports", "acme", 0, 3)
	a.batch("reports", `{"data":"x","key":"acme","id":"<i>later</i>","delay":"1h"}`+"\n")
	a.post(a.takeReport()+"/extend", url.Values{"progress": {`"<i>page 3</i>"`}, "lease": {"5m"}})
	b := open(t, a, "light")
	first := b.firstSeq("queue=reports&state=running")
	b.show(a, fmt.Sprint("/queues/reports/jobs/", first+2))
	b.reads(".verdict", "Waiting behind 1 job of the same tenant")
	b.show(a, fmt.Sprint("/queues/reports/jobs/", first))
	b.reads("[data-row=Progress]", "Hidden")
	if shown := b.text("document.body.innerText"); strings.Contains(shown, "page 3") || strings.Contains(shown, "Cancel…") {
		t.Errorf("without the link, the page shows %s", shown)
	}

	b.visit(a.link())
	b.show(a, fmt.Sprint("/queues/reports/jobs/", first))
	b.reads("[data-row=Progress]", "<i>page 3</i>")
	b.text(`window.confirm = () => true; ''`)
	for _, job := range []string{fmt.Sprint("#", first+2), "<i>later</i>"} {
		b.search(job)
		b.click("#jobs a", job)
		b.click("button", "Cancel…")
		b.reads(".verdict", "was cancelled")
	}
	b.search("nobody")
	b.reads("main", "Nothing found")
	b.clean(a)
}

// An agent without workers shows what the others deliver, and that a tenant with few but slow jobs holds the workers.
func TestAWebPodShowsTheWholeQueue(t *testing.T) {
	a := newAgent(t)
	web := startAgent(t, "web-1", fmt.Sprintf("{url: %q, allow_unsynced: true}", "nats://"+a.nats))
	for _, key := range []string{"video", "a", "b", "c", "d", "e", "f", "g", "h"} { // more than there are colours
		a.publish("orders", key, 1, 500)
	}
	b := open(t, web, "light")
	ctx, cancel := context.WithCancel(context.Background())
	defer a.work(ctx, 4, time.Millisecond)()
	defer cancel()
	b.click("#queues a", "orders")
	b.until("a rate", `parseFloat(document.querySelector('.tile[data-row="Started/s"] b').textContent) > 0`)
	b.reads(".verdict", "video is noisy")
	top, err := exec.Command(web.process.Path, "top", "--socket", filepath.Join(web.dir, "a.sock")).CombinedOutput()
	if err != nil || !strings.Contains(string(top), "video (noisy)") {
		t.Errorf("top says %s, %v", top, err)
	}
	b.reads(`[data-row="Share of worker time"] .legend`, "video")
	b.until("its running time", `/\d\.\d s/.test(document.querySelector('[data-key=video] [data-label=Ran]').textContent)`)
	b.until("a peak that is no less than the backlog", `(() => {
		const number = (selector) => Number(document.querySelector(selector).textContent.replace(/\D/g, ''));
		return number('[data-row=Backlog] .hint') >= number('.tile b');
	})()`)
	b.until("the values under the pointer", `(() => {
		const plot = document.querySelector('.u-over'), box = plot.getBoundingClientRect();
		plot.dispatchEvent(new MouseEvent('mousemove', { clientX: box.right - 5, clientY: box.top + 5, movementX: 1 }));
		return /^at \d\d:/.test(document.querySelector('.legend .when').textContent);
	})()`)
	for _, width := range []int64{desktop, phone} {
		b.resize(width)
		b.legible(fmt.Sprint("web-pod-", width))
	}
	b.clean(web)
}
