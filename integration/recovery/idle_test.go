//go:build long

package recovery

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// All workers are busy while messages become due that back off: attempts and delays are kept.
func TestAllWorkersAreBusyForLong(t *testing.T) {
	harness.Slow(t)
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		const workers, soon, late = 4, 10 * time.Second, 55 * time.Second
		server := harness.StartNATS(t)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: fmt.Sprintf(`
queues: [{name: jobs, fair_share: true, ack_wait: 5s, retry: {max_attempts: 0}}]
capsules: [{name: main, queues: [jobs], concurrency: %d, lease: 5s}]
`, workers)})
		app := a.App("main")
		said := map[string]time.Time{}
		for i := range 20 {
			a.Publish("jobs", fmt.Sprint("soon", i), api.HeaderKey, fmt.Sprint("soon", i%5))
			a.Publish("jobs", fmt.Sprint("late", i), api.HeaderKey, fmt.Sprint("late", i%5))
		}
		for len(said) < 40 {
			for _, d := range app.Pull(workers, harness.Timeout) {
				harness.Equal(t, "attempt", d.Attempt, 1)
				delay := soon
				if strings.HasPrefix(d.Key, "late") {
					delay = late
				}
				said[string(d.Payload())] = time.Now()
				harness.Equal(t, "nack", a.SettleOne(d, api.Settlement{Result: api.Nack, Delay: delay.String()}), api.StatusOK)
			}
		}
		a.Batch("jobs", harness.BatchJobs(workers, "long", harness.BatchJob{Key: "long"})...)
		var long []api.Delivery
		for len(long) < workers { // before what backs off is due: soon is long enough for that
			long = append(long, app.Pull(workers-len(long), harness.Timeout)...)
		}
		for _, d := range long {
			harness.Equal(t, "what the workers are busy with", d.Key, "long")
		}
		a.Batch("jobs", harness.BatchJobs(20, "fresh", harness.BatchJob{Key: "fresh"})...)
		busy := time.Now()
		for time.Since(busy) < 3*soon {
			for _, d := range long {
				harness.Equal(t, "extend", a.SettleOne(d, api.Settlement{Result: api.Extend}), api.StatusOK)
			}
			time.Sleep(time.Second)
		}
		for _, d := range long {
			harness.Equal(t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
		}

		early, wrong := 0, 0
		for range 60 {
			d := app.Pull(1, late)[0]
			id, delay := string(d.Payload()), soon
			if strings.HasPrefix(id, "late") {
				delay = late
			}
			at, nacked := said[id]
			if nacked && time.Since(at) < delay {
				early++
			}
			if want := map[bool]int{true: 2, false: 1}[nacked]; d.Attempt != want {
				t.Errorf("%s came at attempt %d, want %d", id, d.Attempt, want)
				wrong++
			}
			harness.Equal(t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
		}
		app.WantEmpty()
		harness.Equal(t, "left", len(remainingPayloads(server, "FL_Q_jobs")), 0)
		harness.CheckPromise(t, "attempts", early == 0 && wrong == 0, "of 60 messages %d came at a wrong attempt and %d too early, %v after all workers became busy",
			wrong, early, time.Since(busy).Round(time.Second))
	})
}
