package dashboard

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

const plannedQueue = `queues:
  - name: llm
    fair_share: true
    retry: {max_attempts: 1}
    plans: {default: {cost_rate: 600000/m}, free: {in_flight: 1, rate: 60/m, cost_rate: 1000/h}}
    tenants: {hobby: free}
`

// throttledWork works on the queue llm until the test ends. The provider refuses all jobs of acme, and the jobs of broken fail.
func (a *agent) throttledWork(hands int) {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	a.t.Cleanup(func() { cancel(); all.Wait() })
	post := func(path string) (d delivery) {
		r, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://agent/v1/"+path, nil)
		if answer, err := a.http.Do(r); err == nil {
			_ = json.NewDecoder(answer.Body).Decode(&d) // only a pull that got a job has a body
			answer.Body.Close()
		}
		return d
	}
	for range hands {
		all.Go(func() {
			for ctx.Err() == nil {
				switch d := post("capsules/llm/pull?max=1&wait=5s"); d.Key {
				case "":
				case "acme":
					post("messages/" + d.Token + "/snooze?delay=200ms&scope=key&cost=0")
				default:
					time.Sleep(600 * time.Millisecond)
					post("messages/" + d.Token + map[bool]string{false: "/ack", true: "/reject"}[d.Key == "broken"])
				}
			}
		})
	}
}

func TestAStormOfSnoozes(t *testing.T) {
	a := startAgentWith(t, "llm-1", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()), plannedQueue)
	for key, n := range map[string]int{"acme": 5000, "globex": 400, "initech": 400, "broken": 400, "hobby": 5} {
		a.batch("llm", strings.Repeat(fmt.Sprintf(`{"data":"x","key":%q,"cost":1500}`+"\n", key), n))
	}
	a.throttledWork(8)
	b := open(t, a, "light")
	b.show(a, "/queues/llm")
	tile := func(name string) string {
		return `parseFloat(document.querySelector('.tile[data-row="` + name + `"] b')?.textContent)`
	}
	b.until("snoozes, finished jobs and cost", tile("Snoozed/s")+" > 0 && "+tile("Done/s")+" > 0 && "+tile("Cost/s")+" > 0")
	b.until("a running time without the snoozes", `fetch('/overview').then((r) => r.json()).then((o) => o.queues[0].work.run_seconds >= 0.6)`)
	b.until("that acme is not noisy", `document.querySelector('#tenants tr[data-key=acme]')?.innerText.includes('noisy') === false`)
	b.reads("#tenants tr[data-key=broken] .bad", "100 %")
	b.reads("#tenants tr[data-key=hobby]", "owes")
	look := func(name string) {
		for _, width := range []int64{phone, desktop} {
			b.resize(width)
			b.legible(fmt.Sprint(name, "-", width))
		}
	}
	look("storm")

	const plan = `[data-row="Plan and budgets"]`
	b.visit(a.link())
	b.show(a, "/queues/llm/tenant?key=hobby")
	b.reads(plan, "free, from the configuration")
	b.reads(plan, "overdrawn by")
	look("storm-tenant")
	change := func(choice string) {
		b.text(`document.querySelector('dialog').close(); window.confirm = () => true; ''`)
		b.click("button", "Change…")
		b.press(choice)
	}
	change("Assign a plan…")
	b.enter("#plan", "default")
	b.reads(plan, "default, set by an operator")
	change("Erase…")
	b.reads("dialog", "hobby is erased")
	b.reads(plan, "free, from the configuration")
	b.clean(a)
}
