package dashboard

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const shopQueues = `log: {level: debug}
queues:
  - {name: celery, fair_share: true, history: {max_payload: 4KiB}}
  - {name: node, fair_share: true, history: {max_payload: 4KiB}}
`

// Both apps send 60 orders, and run them. Order 4711 takes longest.
// It runs until the file "release" exists, and the test creates that only after all others have ended.
const (
	celeryShop = `
import os, sys, time
from celery import Celery
import fairlead_client.celery

app = Celery("shop", broker="fairlead://")

@app.task(name="ship")
def ship(order, customer):
    while order == 4711 and not os.path.exists("release"):
        time.sleep(0.02)

for order in range(4681, 4741):
    ship.apply_async((order, "Jörg Müller" if order == 4711 else "Ann Lee"), task_id=f"celery-{order - 4681}")
app.worker_main(["worker", "--pool", "threads", "-c", "2"])
`
	nodeShop = `
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineJob, work } from "fairlead";

const ship = defineJob("node", "ship");
for (let order = 4681; order < 4741; order++) {
  await ship.publish({ order, customer: order === 4711 ? "Jörg Müller" : "Ann Lee" }, { id: "node-" + (order - 4681) });
}
await work("node", [ship.handle(async ({ order }) => {
  while (order === 4711 && !existsSync("release")) await sleep(20);
})], { concurrency: 2 });
`
)

// startApp writes a program into a folder, and runs it against the agent until the test ends.
func (a *agent) startApp(dir, interpreter, file, source string) {
	a.t.Helper()
	if _, err := exec.LookPath(interpreter); err != nil {
		if os.Getenv("CI") == "true" {
			a.t.Fatalf("there is no interpreter for %s: %v", file, err)
		}
		a.t.Skip("this test needs node, and FRAMEWORKS_PYTHON=$(.ci/frameworks)")
	}
	if err := os.WriteFile(filepath.Join(dir, file), []byte(source), 0o600); err != nil {
		a.t.Fatal(err)
	}
	var output strings.Builder
	app := exec.CommandContext(a.t.Context(), interpreter, file)
	app.Dir, app.Stdout, app.Stderr = dir, &output, &output
	app.Env = append(os.Environ(), "FAIRLEAD_SOCKET="+filepath.Join(a.dir, "a.sock"), "PYTHONPATH="+clientFolder(a.t, "python"), "PYTHONDONTWRITEBYTECODE=1")
	if err := app.Start(); err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() {
		if _ = app.Wait(); a.t.Failed() {
			a.t.Logf("%s says:\n%s", file, output.String())
		}
	})
}

func clientFolder(t *testing.T, language string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "..", "..", "clients", language))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// longestRun reads all done jobs of a queue, and returns the sequence of the one that ran longest.
func (a *agent) longestRun(queue string) (seq uint64) {
	a.t.Helper()
	var list struct {
		Jobs []struct {
			Seq      uint64
			Attempts []struct {
				Started time.Time `json:"started_at"`
				Ended   time.Time `json:"ended_at"`
			}
		}
	}
	if err := json.Unmarshal([]byte(a.run("jobs", queue, "--state", "done", "--max", "1000", "-o", "json")), &list); err != nil {
		a.t.Fatal(err)
	}
	var longest time.Duration
	for _, job := range list.Jobs {
		if last := job.Attempts[len(job.Attempts)-1]; last.Ended.Sub(last.Started) > longest {
			seq, longest = job.Seq, last.Ended.Sub(last.Started)
		}
	}
	return seq
}

// finds waits until the search in payloads has ended with exactly these jobs.
func (b *browser) finds(ids string) {
	b.t.Helper()
	b.until("the jobs "+ids, fmt.Sprintf(`((card) => card && !card.innerText.includes('Searching') &&
		[...card.querySelectorAll('td.name')].map((n) => n.innerText).join(' ') === %q)(document.querySelector('[data-row="In payloads"]'))`, ids))
}

func TestASupportDeskFindsAnOrderAndTheLongestRun(t *testing.T) {
	a := startAgentWith(t, "shop-1", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()), shopQueues)
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "node_modules"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(clientFolder(t, "node"), filepath.Join(dir, "node_modules", "fairlead")); err != nil {
		t.Fatal(err)
	}
	a.startApp(dir, os.Getenv("FRAMEWORKS_PYTHON"), "shop.py", celeryShop)
	a.startApp(dir, "node", "shop.mjs", nodeShop)
	b := operate(a, "/")
	done := func(queue string, n int) {
		t.Helper()
		b.until(fmt.Sprint(n, " done jobs in ", queue),
			fmt.Sprintf(`fetch('/jobs?queue=%s&state=done&slowest=1000').then((r) => r.json()).then((page) => page.jobs.length === %d)`, queue, n))
	}
	done("celery", 59)
	done("node", 59)
	b.enter("#search", "4711")
	b.finds("celery-30 node-30")
	b.reads("#contents", "running")
	if err := os.WriteFile(filepath.Join(dir, "release"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	done("celery", 60)
	done("node", 60)

	b.enter("#search", "MÜLLER")
	b.reads("h1", "MÜLLER")
	b.finds("celery-30 node-30")
	b.legibleAtBothWidths("contents")
	b.click("#contents a", "celery-30")
	b.click("button", "Run again…")
	b.reads("#act", "continues its chain")
	b.press("Close")
	b.text(`history.back(); ''`)
	b.finds("celery-30 node-30")
	b.equals(`document.getElementById('search').value`, "MÜLLER")

	b.enter("#search", "Ann Lee")
	for _, queue := range []string{"celery", "celery", "node", "node"} {
		b.click("button", "More in "+queue)
	}
	b.until("all other orders", `new Set([...document.querySelectorAll('#contents td.name')].map((n) => n.innerText)).size === 118`)

	for _, queue := range []string{"celery", "node"} {
		a.run("rerun", queue, "--all", "--contains", "Ann Lee", "--yes") // these copies fill the first pages
		done(queue, 119)
		b.show(a, "/queues/"+queue+"/jobs?state=done&since=1h")
		b.reads("#jobs", queue+"-")
		b.lacks("#jobs", queue+"-30")
		b.click("#jobs th button", "Ran")
		b.until("the longest run first", fmt.Sprintf(`document.querySelector('#jobs td.name a')?.href.endsWith('/%d')`, a.longestRun(queue)))
		b.reads("#jobs", queue+"-30")
	}
	b.legibleAtBothWidths("slowest")
	b.clean(a)

	a.stop()
	b.mu.Lock()
	defer b.mu.Unlock()
	for place, text := range map[string]string{"an address": strings.Join(b.requests, "\n"), "the log": a.log.String()} {
		if strings.Contains(text, "LLER") || strings.Contains(text, "Lee") {
			t.Errorf("the text of a search is in %s:\n%s", place, text)
		}
	}
}

func TestAVisitorLearnsNothingThroughASearch(t *testing.T) {
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()), queuesForSupport)
	a.finish("export-17", "card of Miller")
	a.finish("export-18", strings.Repeat("x", 2000))
	b := open(t, a, "light")
	everything := func(text string) string {
		t.Helper()
		b.enter("#search", text)
		b.reads("h1", text)
		b.reads("main", "Nothing found")
		answers := b.text(fmt.Sprintf(`Promise.all([
			['/jobs?queue=reports&contains=%[1]s'], ['/jobs', 'queue=reports&contains=%[1]s'], ['/kept?queue=reports&seq=1'],
			['/v1/queues/reports/jobs/search', '{"contains":"%[1]s"}'], ['/v1/queues/reports/dead/search', '{"contains":"%[1]s"}'],
		].map(([url, body]) => fetch(url, body && { method: 'POST', body, headers: { 'Content-Type': 'application/x-www-form-urlencoded' } })
			.then((r) => r.status))).then(String)`, text))
		return strings.ReplaceAll(b.text(`document.querySelector('main').innerText`), text, "") + answers
	}
	present, absent := everything("Miller"), everything("Fisher")
	if present != absent || !strings.HasSuffix(present, "400,400,403,403,403") {
		t.Errorf("a text of a payload gets\n%s\nand another text gets\n%s", present, absent)
	}
	b.reads("main", "Only an operator can search in payloads")

	b.visit(a.link())
	b.show(a, "/search?q=Miller")
	b.reads("main", "press Enter in the search box")
	b.lacks("main", "export-17")
	b.enter("#search", "Miller")
	b.finds("export-17")
	b.reads("main", "1 job had no payload to search")
	b.equals(`location.pathname + location.search + ' ' + document.title`, "/search Search · Fairlead")
}

func TestADelayedJobWithoutAnIDOpensFromASearch(t *testing.T) {
	a := newAgent(t)
	a.batch("reports", strings.Repeat(`{"data":"x","delay":"5h"}`+"\n", 30)+`{"data":"order 4711","delay":"6h"}`+"\n"+strings.Repeat(`{"data":"x","delay":"7h"}`+"\n", 30))
	b := operate(a, "/")
	b.enter("#search", "order 4711")
	b.until("the job", `((link) => link && (link.click(), true))(document.querySelector('#contents td.name a'))`)
	b.click("button", "Payload…")
	b.reads("#act", "order 4711")
}
