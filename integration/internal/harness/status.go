package harness

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

// CapsuleQueue returns the status of the queue "jobs" within the agent's capsule "main".
func (a *Agent) CapsuleQueue() api.CapsuleQueue {
	a.T.Helper()
	queues := a.Capsule("main").Queues
	i := slices.IndexFunc(queues, func(q api.CapsuleQueue) bool { return q.Name == "jobs" })
	if i < 0 {
		a.T.Fatal("the status does not have the queue")
	}
	return queues[i]
}

// CountTerms returns how often these agents have become a queue's leader, according to their logs.
func CountTerms(agents ...*Agent) (n int) {
	for _, a := range agents {
		n += strings.Count(a.Stderr.String(), "this agent leads the queue")
	}
	return n
}

// Queue returns a queue's status.
func (a *Agent) Queue(name string) api.QueueStatus {
	a.T.Helper()
	var q api.QueueStatus
	a.Get("/v1/queues/"+name, &q)
	return q
}

// Capsule returns a capsule's status.
func (a *Agent) Capsule(name string) api.CapsuleStatus {
	a.T.Helper()
	var s api.AgentStatus
	a.Get("/v1/status", &s)
	for _, c := range s.Capsules {
		if c.Name == name {
			return c
		}
	}
	a.T.Fatalf("status has no capsule %s", name)
	return api.CapsuleStatus{}
}

// Warnings returns the warnings of the agent's status.
func (a *Agent) Warnings() []string {
	a.T.Helper()
	var s api.AgentStatus
	a.Get("/v1/status", &s)
	return s.Warnings
}

// HasWarning reports whether the agent's status has a warning that contains all the words.
func (a *Agent) HasWarning(words ...string) bool {
	a.T.Helper()
	var s api.AgentStatus
	a.Get("/v1/status", &s)
	return slices.ContainsFunc(s.Warnings, func(warning string) bool {
		return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(warning, word) })
	})
}

// AwaitIdleReason waits until the status explains why the agent does not work on the queue "jobs", with all the words.
// It checks both the JSON and one line of the table. Without words, it waits until the status gives no such reason.
func (a *Agent) AwaitIdleReason(words ...string) {
	a.T.Helper()
	has := func(text string) bool {
		for _, w := range words {
			if !strings.Contains(text, w) {
				return false
			}
		}
		return true
	}
	var why string
	Eventually(a.T, fmt.Sprintf("the status says %q", words), Timeout, func() bool {
		why = a.CapsuleQueue().Why
		return has(why) && (len(words) > 0 || why == "")
	})
	if len(words) == 0 {
		return
	}
	Eventually(a.T, fmt.Sprintf("a line of the table says %q", words), Timeout, func() bool {
		table, stderr, code := Command(a.T, a, "status")
		if code != 0 {
			a.T.Fatalf("status: exit code %d: %s", code, stderr)
		}
		for line := range strings.Lines(table) {
			if strings.Contains(line, "jobs") && has(line) {
				return true
			}
		}
		return false
	})
}
