package harness

import (
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
)

// Dead returns up to 1,000 dead letters of a queue.
func (a *Agent) Dead(queue string) []api.DeadLetter {
	a.T.Helper()
	list, err := a.AdminClient().Dead(a.T.Context(), queue, 1000)
	if err != nil {
		a.T.Fatal(err)
	}
	return list.Dead
}

// AwaitDead waits until a queue has n dead letters, and returns them. It fails the test if there are more.
func (a *Agent) AwaitDead(queue string, n int) []api.DeadLetter {
	a.T.Helper()
	var list []api.DeadLetter
	Eventually(a.T, fmt.Sprintf("%s has %d dead letters", queue, n), Timeout, func() bool {
		list = a.Dead(queue)
		return len(list) >= n
	})
	if len(list) != n {
		a.T.Fatalf("%d dead letters, want %d", len(list), n)
	}
	return list
}
