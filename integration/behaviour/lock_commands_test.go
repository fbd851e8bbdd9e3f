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
	a.Must("publish", "q", "--id", "dies", "--lock", name, "--lock-limit", "3", "x")
	a.RunNext(api.Settlement{Result: api.Reject})
	harness.Eventually(t, "the job is dead", harness.Patience, func() bool { return strings.Contains(a.Must("dead", "list", "q"), "rejected") })
	harness.WantText(t, a.Must("dead", "list", "q"), "LOCK", name)
	harness.WantText(t, a.Must("dead", "show", "q", "--id", "dies"), "lock          "+name+" (limit 3)\n")
	a.Must("dead", "retry", "q", "--all")
	harness.WantText(t, a.Must("work", "q", "--exit-when-empty", "--", "sh", "-c", "echo $FAIRLEAD_LOCK,$FAIRLEAD_LOCK_LIMIT"), name+",3")

	a.Must("publish", "q", "--id", "holds", "--lock", name, "x")
	a.Must("publish", "q", "--id", "waits", "--lock", name, "x")
	holder := a.App("q").Hold(1)[0].Seq
	harness.WantText(t, a.Must("job", "q", "--id", "waits"), "lock        "+name+"\n", fmt.Sprintf("job %d holds the lock", holder))
	harness.WantText(t, a.Must("jobs", "q"), "LOCK", name, fmt.Sprintf("held back by lock, which job %d holds", holder))

	a.Must("schedules", "set", "q", "yearly", "--cron", "@yearly", "--lock", name, "--lock-limit", "2")
	harness.WantText(t, a.Must("schedules", "show", "q", "yearly"), "lock: "+name+"\n", "lock-limit: 2\n")
}
