//go:build long

package recovery

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestABackupHoldsKeptPayloadsAndPausedSchedules(t *testing.T) {
	harness.Parallel(t)
	const file = `
queues: [{name: jobs, history: {max_payload: 1KiB}, limits: {max_schedules_per_key: 1}, schedules: [{name: file, cron: "@yearly"}]}]
capsules: [{name: q, queues: [jobs]}]
`
	server := harness.StartNATS(t)
	a := harness.StartAgent(t, harness.Settings{ID: "before", NATS: server.URL, YAML: file})
	a.SetSchedule("", "code", "", api.HeaderCron, "@yearly")
	for _, name := range []string{"code", "file"} {
		a.MustRun("schedules", "pause", "jobs", name, "--reason", "wrong totals")
	}
	a.Publish("jobs", "may")
	seq := fmt.Sprint(a.RunNext(api.Settlement{Result: api.Ack}).Seq)
	dir := backupOf(a)
	a.Stop()

	settings := harness.Settings{ID: "after", NATS: startEmptyServer(server).URL, YAML: file}
	restoreWith(t, settings, dir)
	a = harness.StartAgent(t, settings)
	harness.WantText(t, a.MustRun("job", "jobs", seq, "--payload"), "may")
	for _, name := range []string{"code", "file"} {
		harness.WantText(t, a.MustRun("schedules", "show", "jobs", name), "paused", "wrong totals")
	}
	harness.WantText(t, a.MustRun("rerun", "jobs", seq), "runs again")
	harness.Equal(t, "the copy's payload", *a.RunNext(api.Settlement{Result: api.Ack}).Data, "may")
}
