package dashboard

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

func TestRetryAllShowsItsCountAndAsks(t *testing.T) {
	a := newAgent(t)
	for _, key := range []string{"acme", "globex", "initech"} {
		a.fail(key, key, "mail", "no template for "+key)
	}
	b := operate(a, "/queues/reports/dead")
	ask := func(choice, question string) {
		t.Helper()
		b.click("#letters button", "Open")
		b.until(choice, fmt.Sprintf(`[...document.querySelectorAll('#act button')].some((n) => n.textContent.startsWith(%q) && (n.click(), true))`, choice))
		b.reads("#act", question)
		b.listsJobs("waiting", "")
	}
	ask("Retry all of acme", "Retry 1 dead letter?")
	b.press("Close")
	ask("Retry all with reason rejected", "Retry 3 dead letters?")
	b.reads("#act", "acme, globex, initech")
	b.legibleAtBothWidths("retry-all")
	a.fail("acme", "late", "mail", "no template") // it was not counted, so it stays
	b.press("Retry 3 dead letters")
	b.reads("#act", "3 jobs put back.")
	b.listsJobs("waiting", "acme globex initech")
	b.listsDeadLetters("late")
	b.clean(a)
}

func TestEachActionShowsItsOwnState(t *testing.T) {
	a := newAgent(t)
	a.publish("orders", "acme", 0, 1)
	b := operate(a, "/queues/orders")
	b.hold("/keys/acme/pause")
	b.click("#tenants button", "Change")
	b.press("Pause")
	b.reads("#act", "Working…")
	b.press("Close")
	b.reads("#background", "Tenant acme of orders")
	b.reads("#background", "Working…")
	b.legibleAtBothWidths("working")

	b.click("button", "Pause the queue…")
	b.text(`release(); ''`)
	b.reads("#background", "acme is paused")
	b.lacks("#act", "acme")
	b.press("Pause")
	b.reads("#act", "orders is paused")
	b.press("Close")
	b.click("#background button", "Dismiss")
	b.lacks("#background", "acme")
	b.clean(a)
}

func TestALateAnswerReplacesNoOtherDialog(t *testing.T) {
	a := newAgent(t)
	a.fail("acme", "a", "mail", "no template")
	b := operate(a, "/queues/reports/dead")
	b.hold("group=")
	b.click("#groups button", "Delete…")
	b.reads("#act", "Counting…")
	b.press("Close")
	b.click("button", "Pause the queue…")
	b.text(`release(); ''`)
	b.until("the count", `performance.getEntriesByType('resource').some((e) => e.name.includes('group='))`)
	b.press("Pause")
	b.reads("#act", "reports is paused")
	b.lacks("body", "Delete 1 dead letter")
}

func TestTheSecondClickOfADoubleClickDoesNothing(t *testing.T) {
	a := newAgent(t)
	a.fail("acme", "a", "mail", "no template")
	b := operate(a, "/queues/reports/dead")
	b.click("#letters a", "a")
	b.text(`window.asked = 0; window.confirm = () => { asked++; return false; }; ''`)
	b.mouseClick(b.centre("Retry"), 1)
	cancel := b.centre("Cancel…")
	b.mouseClick(cancel, 2)
	b.equals("asked", "0")
	b.mouseClick(cancel, 1)
	b.equals("asked", "1")
}

func TestAFormKeepsBadInputAndSaysWhatIsAllowed(t *testing.T) {
	a := startAgentWith(t, "llm-1", fmt.Sprintf("{embedded: {store_dir: %q}}", t.TempDir()), plannedQueue)
	b := operate(a, "/queues/llm/tenant?key=acme")
	b.reads("main", "Plan and budgets")
	b.text(`window.prompt = () => null; ''`) // a native prompt would block the test
	for _, c := range []struct {
		choice, field string
		bad           []string
		allowed       string
		good, done    string
	}{
		{"Set its weight…", "#weight", []string{"1,5", "0", "1001", "heavy"}, "such as 1.5", " 1.5", "acme has weight 1.5."},
		{"Assign a plan…", "#plan", []string{"gold"}, "free", "free", "acme has the plan free."},
		{"", "#reason", []string{strings.Repeat("ü", 129), strings.Repeat("long ", 9000) + "."}, "256", "a test", "acme is paused"},
	} {
		b.click("button", "Change…")
		if c.choice != "" {
			b.press(c.choice)
		}
		for _, bad := range c.bad {
			b.enter(c.field, bad)
			b.reads("#act [role=status].bad", c.allowed)
			b.lacks("#act", "JSON")
			b.equals(`document.activeElement.value`, bad)
			b.equals(`document.querySelectorAll('#act button').length > 1`, "true")
		}
		b.legibleAtBothWidths("form-" + c.field[1:])
		b.enter(c.field, c.good)
		b.reads("#act", c.done)
		b.press("Close")
	}
}

func TestThePeriodTakesTheTimesThatThePageShows(t *testing.T) {
	a := newAgent(t)
	a.batch("reports", `{"data":"x","id":"export-17"}`+"\n")
	a.post(a.takeReport()+"/ack", nil)
	b := open(t, a, "light")
	if _, err := chromedp.Call(b.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Kolkata"}); err != nil {
		t.Fatal(err)
	}
	b.show(a, "/queues/reports/jobs?state=done")
	b.click("#jobs a", "export-17")
	b.reads(".timeline", "Done")
	ended := b.text(`document.querySelector('.timeline li:last-child time').textContent`)
	b.show(a, "/queues/reports/jobs?state=done")
	b.text(`window.prompt = () => null; ''`) // a native prompt would block the test
	set := func(bound, typed string) {
		t.Helper()
		b.text(fmt.Sprintf(`[...document.querySelectorAll('button.period')].find((n) => n.textContent.startsWith('Ended %s')).click(); ''`, bound))
		b.enter("#time", typed)
	}
	b.reads("#jobs", "export-17")
	for _, bound := range []string{"since", "until"} {
		set(bound, ended)
		b.reads("button.period", "Ended "+bound+" "+ended)
		b.reads("#jobs", "export-17")
	}
	b.legibleAtBothWidths("period")

	for typed, want := range map[string]string{
		"Jan 4, 2021, 09:00:05": "2021-01-04T03:30:05.000Z", "2021-01-04 09:00": "2021-01-04T03:30:00.000Z", "2021-01-04T00:00": "2021-01-03T18:30:00.000Z",
		"january 5, 2021": "2021-01-04T18:30:00.000Z", "2021-01-04T09:00:00Z": "2021-01-04T09:00:00Z", "2h": "2h",
	} {
		set("since", typed)
		b.until(typed+" as "+want, fmt.Sprintf(`new URLSearchParams(location.search).get('since') === %q`, want))
	}
	for _, bad := range []string{"01/02/2021", "Feb 30, 2021", "2021-01-04 09:61"} {
		set("since", bad)
		b.reads("#act [role=status].bad", "such as")
		b.equals(`document.activeElement.value`, bad)
		b.press("Close")
	}
}

func TestADeadLetterShowsItsLevelByName(t *testing.T) {
	a := newAgent(t)
	a.publish("orders", "broken", 2, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer a.work(ctx, 1, time.Millisecond)()
	defer cancel()
	b := operate(a, "/")
	b.click("#dead button", "Open")
	b.until("the level low", `[...document.querySelectorAll('#act dt')].find((n) => n.textContent === 'level')?.nextSibling.textContent === 'low'`)
}

func TestErasingSaysThatTheFilesSchedulesGoOn(t *testing.T) {
	a := newAgent(t)
	b := operate(a, "/queues/reports/tenant?key=acme")
	b.text(`window.confirm = (question) => { window.asked = question; return false; }; ''`)
	b.click("button", "Change…")
	b.press("Erase…")
	b.until("the question", `window.asked?.includes('schedules in the configuration file go on')`)
}
