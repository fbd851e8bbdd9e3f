package bench

import (
	"fmt"
	"regexp"
	"slices"
)

// ProfileParams holds the parameters of the benchmark profiles. Each field comes from the command-line flag of the same name.
type ProfileParams struct {
	Pull, Flood, Fleet, Callers  int
	Connections, Waiting, Agents []int
}

// Profile is a named group of benchmark cases, which it builds from the parameters in a [ProfileParams].
type Profile struct {
	Name, Description string
	cases             func(ProfileParams) []Case
}

// Profiles lists the available profiles, in the order in which they run.
var Profiles = []Profile{
	{"one-tenant", "throughput with one tenant, for the given --connections and --pull", func(s ProfileParams) []Case { return s.pullCases(1) }},
	{"10-tenants", "throughput with 10 tenants, for the given --connections and --pull", func(s ProfileParams) []Case { return s.pullCases(10) }},
	{"1000-tenants", "throughput with 1,000 tenants, for the given --connections and --pull", func(s ProfileParams) []Case { return s.pullCases(1000) }},
	{"latency", "the time from publish to delivery, and how long a pull takes with --waiting jobs in the queue", ProfileParams.latencyCases},
	{"noisy-neighbour", "how long quiet tenants wait after one tenant publishes --flood jobs, with and without fair share", ProfileParams.neighbourCases},
	{"many-agents", "throughput of one queue, for each number of agents in --agents", ProfileParams.agentCountCases},
	{"fleet", "the rate at which --fleet agents with --callers each store single jobs, with one replica and with three", ProfileParams.fleetCases},
}

// Cases returns the benchmark cases of the named profiles, without duplicates. The name "all" selects every profile.
func (s ProfileParams) Cases(names []string) ([]Case, error) {
	for _, name := range names {
		if name != "all" && !slices.ContainsFunc(Profiles, func(p Profile) bool { return p.Name == name }) {
			return nil, fmt.Errorf("--profile: there is no profile %q; use --list to see all profiles", name)
		}
	}
	for flag, values := range map[string][]int{"connections": s.Connections, "waiting": s.Waiting, "agents": s.Agents} {
		if len(values) == 0 || slices.Min(values) < 1 {
			return nil, fmt.Errorf("--%s: each number must be 1 or more", flag)
		}
	}
	var all []Case
	for _, p := range Profiles {
		if !slices.Contains(names, p.Name) && !slices.Contains(names, "all") {
			continue
		}
		for _, c := range p.cases(s) {
			if !slices.ContainsFunc(all, func(other Case) bool { return other.Name == c.Name }) {
				all = append(all, c)
			}
		}
	}
	return all, nil
}

func (s ProfileParams) pullCases(tenants int) []Case {
	all := Match(regexp.MustCompile("^Work/plain$"), false)
	for _, n := range s.Connections {
		name := fmt.Sprintf("Work/tenants=%d/pull=%d/connections=%d", tenants, s.Pull, n)
		all = append(all, Case{Name: name, measure: (*bench).measureQueue, compareWith: "Work/plain", tenants: tenants, pull: s.Pull, handlers: n})
	}
	return all
}

func (s ProfileParams) latencyCases() []Case {
	all := Match(regexp.MustCompile("^Deliver/(plain|leader|other)$"), false)
	for _, n := range s.Waiting {
		all = append(all, Case{Name: fmt.Sprint("Take/waiting=", n), measure: (*bench).measurePulls, tenants: 10, waiting: n})
	}
	return all
}

func (s ProfileParams) neighbourCases() []Case {
	return []Case{
		{Name: fmt.Sprintf("Neighbour/flood=%d/fifo", s.Flood), measure: (*bench).measureNoisyNeighbour, flood: s.Flood, share: "false"},
		{Name: fmt.Sprintf("Neighbour/flood=%d/fair", s.Flood), measure: (*bench).measureNoisyNeighbour, flood: s.Flood},
	}
}

func (s ProfileParams) agentCountCases() []Case {
	var all []Case
	for i, n := range s.Agents {
		c := Case{Name: fmt.Sprint("Work/tenants=10/agents=", n), measure: (*bench).measureQueue, tenants: 10, agents: n}
		if i > 0 {
			c.compareWith = all[0].Name
		}
		all = append(all, c)
	}
	return all
}

func (s ProfileParams) fleetCases() []Case {
	var all []Case
	for _, replicas := range []int{1, 3} {
		name := fmt.Sprintf("Publish/fleet=%d/callers=%d/replicas=%d", s.Fleet, s.Callers, replicas)
		all = append(all, Case{Name: name, measure: (*bench).publishFromFleet, tenants: 10, agents: s.Fleet, callers: s.Callers, replicas: replicas})
	}
	return all
}
