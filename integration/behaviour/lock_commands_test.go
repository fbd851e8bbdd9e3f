//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestCommandsSetAndShowLocks(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const name = "doc 17/ü"
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: q}]"})
	a.MustRun("publish", "q", "--id", "dies", "--lock", name, "--lock-limit", "3", "x")
	a.RunNext(api.Settlement{Result: api.Reject})
	harness.Eventually(t, "the job is dead", harness.Timeout, func() bool { return strings.Contains(a.MustRun("dead", "list", "q"), "rejected") })
	harness.WantText(t, a.MustRun("dead", "list", "q"), "LOCK", name)
	harness.WantText(t, a.MustRun("dead", "show", "q", "--id", "dies"), "lock          "+name+" (limit 3)\n")
	a.MustRun("dead", "retry", "q", "--all")
	harness.WantText(t, a.MustRun("work", "q", "--exit-when-empty", "--", "sh", "-c", "echo $FAIRLEAD_LOCK,$FAIRLEAD_LOCK_LIMIT"), name+",3")

	a.MustRun("publish", "q", "--id", "holds", "--lock", name, "x")
	a.MustRun("publish", "q", "--id", "waits", "--lock", name, "x")
	holder := a.App("q").Hold(1)[0].Seq
	harness.WantText(t, a.MustRun("job", "q", "--id", "waits"), "lock        "+name+"\n", fmt.Sprintf("job %d holds the lock", holder))
	harness.WantText(t, a.MustRun("jobs", "q"), "LOCK", name, fmt.Sprintf("held back by lock, which job %d holds", holder))

	a.MustRun("schedules", "set", "q", "yearly", "--cron", "@yearly", "--lock", name, "--lock-limit", "2")
	harness.WantText(t, a.MustRun("schedules", "show", "q", "yearly"), "lock: "+name+"\n", "lock-limit: 2\n")
}
