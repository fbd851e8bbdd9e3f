package command

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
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

func printKinds(w io.Writer, kinds []api.KindStat) {
	if len(kinds) == 0 {
		return
	}
	fmt.Fprintln(w)
	t := newTable(w, "KIND", "IN FLIGHT", "STARTED", "FAILED", "MEAN TIME", "WORKER TIME")
	for _, k := range kinds {
		name, failed, mean := k.Kind, "-", "-"
		if k.Paused {
			name += " (paused)"
		}
		if k.Ended > 0 {
			failed = fmt.Sprintf("%.1f%%", 100*k.FailureRate)
			mean = time.Duration(k.MeanSeconds * float64(time.Second)).Round(time.Millisecond).String()
		}
		t.row(name, k.Running, k.Started, failed, mean, fmt.Sprintf("%.1f%%", 100*k.Share))
	}
	t.flush()
}
