package dashboard

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestATenantsPageListsItsSchedules(t *testing.T) {
	a := newAgent(t)
	program, _ := binary() // newAgent has checked it
	for key, name := range map[string]string{"acme": "<i>weekly</i>", "globex": "of-globex"} {
		set := exec.Command(program, "schedules", "set", "reports", name, "secret", "--key", key, "--cron", "0 8 * * 1", "--timezone", "Europe/Berlin",
			"--admin-socket", filepath.Join(a.dir, "admin.sock"))
		if out, err := set.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	b := open(t, a, "light")
	b.show(a, "/queues/reports/tenant?key=acme")
	b.reads("#schedules", "<i>weekly</i>")
	b.reads("#schedules", "0 8 * * 1 Europe/Berlin")
	if shown := b.text(`document.querySelector('main').innerText`); strings.Contains(shown, "of-globex") || strings.Contains(shown, "secret") {
		t.Errorf("the page shows another tenant's schedule, or a payload:\n%s", shown)
	}
	for _, width := range []int64{phone, desktop} {
		b.resize(width)
		b.legible(fmt.Sprint("schedules-", width))
	}
	b.clean(a)
}

func TestAQueueListsItsSchedulesAndTheSearchFindsThem(t *testing.T) {
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {store_dir: %q}}", t.TempDir()), queuesForSupport)
	a.run("schedules", "set", "reports", "weekly", "--key", "globex", "--cron", "@yearly")
	a.run("schedules", "set", "reports", "Monthly-Invoice", "--key", "zenith", "--cron", "@yearly")
	b := operate(a, "/queues/reports")
	lists := func(tenants string) {
		t.Helper()
		b.until(tenants, fmt.Sprintf(`[...document.querySelectorAll('#schedules [data-label=Tenant]')].map((n) => n.textContent).join() === %q`, tenants))
	}
	lists("acme,globex,zenith")

	b.text(`document.querySelector('#schedules tbody tr:last-child button').focus(); ''`)
	b.pressEnter()
	b.enter("#reason", "wrong totals")
	lists("zenith,acme,globex")
	b.press("Close")
	b.equals(`document.activeElement.textContent`, "Resume…")
	b.reads("#schedules", "wrong totals")
	b.lacks("#schedules [data-label=Problem]", "paused")
	b.legibleAtBothWidths("queue-schedules")

	b.search("invoice")
	lists("zenith")
	b.search("glob")
	lists("globex")
	b.legibleAtBothWidths("found-schedules")
	b.click("#schedules a", "globex")
	b.reads("h1", "globex")
	b.clean(a)
}
