package command

import (
	"strings"

	"github.com/spf13/cobra"
)

// kindBatchSize is the maximum number of jobs that one request removes by kind. It is large, because each such request
// searches the queue from its start.
const kindBatchSize = 50_000

// addKindFilter adds --kind to a command that deletes jobs. The returned function gives the kind, or nil without the flag.
func addKindFilter(command *cobra.Command) func() (*string, error) {
	value := command.Flags().String("kind", "", "only the jobs of exactly this kind")
	return func() (*string, error) {
		switch {
		case !command.Flags().Changed("kind"):
			return nil, nil
		case strings.TrimSpace(*value) == "":
			return nil, usagef("--kind is empty: name a kind, or leave the flag out to select all kinds")
		}
		return value, nil
	}
}

// batchSizeFor returns the maximum number of jobs that one request should remove. A nil kind selects all kinds.
func batchSizeFor(kind *string) int {
	if kind != nil {
		return kindBatchSize
	}
	return purgeBatchSize
}
