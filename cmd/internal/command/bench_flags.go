package command

import (
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/cmd/internal/bench"
)

// addBenchSelection adds the flags that select benchmark cases. Call the returned function after parsing to get those
// cases. Its argument, externalServer, is true if the user supplied a NATS server with --nats.
func addBenchSelection(command *cobra.Command) func(externalServer bool) ([]bench.Case, error) {
	const maxPull, maxFleet, maxCallers = 1000, 1000, 1000
	flags := command.Flags()
	var shape bench.ProfileParams
	run := flags.String("run", "", "measure only the cases whose names match this regular expression")
	apps := flags.Bool("apps", false, "add the App cases, which use the queue from init and need 4 GiB of storage on each server")
	profiles := flags.StringSlice("profile", nil, `run these benchmark profiles instead of the cases above; use --list to see the names, or pass "all"`)
	pull := addNumberFlag(command, "pull", 64, maxPull, "in the one-tenant, 10-tenants and 1000-tenants profiles, how many jobs each pull requests")
	flood := addNumberFlag(command, "flood", 5000, math.MaxInt, "in the noisy-neighbour profile, how many jobs the noisy tenant publishes")
	fleet := addNumberFlag(command, "fleet", 8, maxFleet, "in the fleet profile, how many agents publish")
	callers := addNumberFlag(command, "callers", 8, maxCallers, "in the fleet profile, how many callers publish through each agent")
	addNumbersFlag(command, &shape.Connections, "connections", []int{1, 4}, "in the one-tenant, 10-tenants and 1000-tenants profiles, how many connections pull at once")
	addNumbersFlag(command, &shape.Waiting, "waiting", []int{1000, 100_000}, "in the latency profile, how many jobs are waiting in the queue during a pull")
	addNumbersFlag(command, &shape.Agents, "agents", []int{1, 2, 4, 8}, "in the many-agents profile, how many agents serve the queue")
	return func(externalServer bool) ([]bench.Case, error) {
		names, err := regexp.Compile(*run)
		if err != nil {
			return nil, usagef("--run: %w", err)
		}
		shape.Pull, shape.Flood, shape.Fleet, shape.Callers = *pull, *flood, *fleet, *callers
		if len(*profiles) == 0 {
			*profiles = impliedProfiles(command)
		}
		cases := bench.Cases
		if len(*profiles) > 0 {
			if cases, err = shape.Cases(*profiles); err != nil {
				return nil, usagef("%w", err)
			}
		}
		if *apps {
			cases = slices.Concat(cases, bench.AllAppCases())
		}
		if cases = bench.Filter(cases, names, externalServer); len(cases) == 0 {
			if len(bench.Filter(bench.AllAppCases(), names, externalServer)) > 0 {
				return nil, usagef("--run matches only App cases; add --apps")
			}
			return nil, usagef("--run matches no benchmark case; --help lists the cases")
		}
		return cases, nil
	}
}

// impliedProfiles returns the benchmark profiles that the user selected implicitly, by setting one of their flags, such
// as --flood.
func impliedProfiles(command *cobra.Command) []string {
	var profiles []string
	if slices.ContainsFunc([]string{"pull", "connections"}, command.Flags().Changed) {
		profiles = []string{"one-tenant", "10-tenants", "1000-tenants"}
	}
	for flag, profile := range map[string]string{"waiting": "latency", "flood": "noisy-neighbour", "agents": "many-agents", "fleet": "fleet", "callers": "fleet"} {
		if command.Flags().Changed(flag) {
			profiles = append(profiles, profile)
		}
	}
	return profiles
}

func listBenchProfiles(w io.Writer) error {
	for _, p := range bench.Profiles {
		if _, err := fmt.Fprintf(w, "%-16s %s\n", p.Name, p.Description); err != nil {
			return err
		}
	}
	return nil
}
