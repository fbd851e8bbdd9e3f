package command

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// addLockFlags adds --lock and --lock-limit, which set the lock of m. It rejects an empty lock name, which is probably
// an unset shell variable and would give no mutual exclusion.
func addLockFlags(command *cobra.Command, m *client.Message) {
	command.Flags().Func("lock", "the `name` of a lock, such as doc-17; jobs with the same lock run one at a time, and a job keeps its lock between retries", func(value string) error {
		if value == "" {
			return errors.New("give the name of a lock, or leave the flag out")
		}
		m.Lock = value
		return headers.CheckLock(value)
	})
	command.Flags().Func("lock-limit", "the `number` of jobs that can hold the lock at once (default 1)", func(value string) error {
		limit, err := headers.ParseLockLimit(value)
		m.LockLimit = max(limit, 1)
		return err
	})
}

// formatLock formats a job's lock name, followed by its limit if that is above 1. It returns "" for a job without a
// lock.
func formatLock(name string, limit int) string {
	if name != "" && limit > 1 {
		return fmt.Sprintf("%s (limit %d)", name, limit)
	}
	return name
}

// heldBackBy returns the name of the rule that keeps a job waiting. If the job waits for a lock, it adds the job that
// holds the lock.
func heldBackBy(held *api.HeldBack) string {
	if held.Holder != 0 {
		return fmt.Sprintf("%s, which job %d holds", held.Because, held.Holder)
	}
	return held.Because
}
