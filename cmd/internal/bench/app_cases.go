package bench

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/config"
)

// appLoad describes a case that runs the queue from init, with workers that are separate processes.
type appLoad struct {
	workers       int  // spread evenly over the agents; each has Case.handlers handlers
	divisor       int  // the case runs this fraction of Options.Messages; 0 means all of them
	varied        bool // the handlers sleep for 5 to 15 ms
	output        bool // every job has a small output
	fullHistory   bool // the history is full before the measurement
	payload       int  // the bytes of each job; 0 means payloadSize
	keepsPayloads bool // the history keeps them
	hold          hold
}

const (
	appPrefix       = "App/"
	oldClientSuffix = "/old-client"
	// initHistoryJobs is the number of jobs that the history of init's queue keeps.
	initHistoryJobs = 100_000
	// historyPerMessage makes that history smaller in a short run, which could otherwise only wait for it to fill.
	historyPerMessage = 10
)

// AppCases lists the benchmarks that --apps adds, with one replica. [AllAppCases] adds those with three.
var AppCases = []Case{
	variedCase("", "4 workers with 8 handlers each, at two agents; a job takes 5 to 15 ms", 10, appLoad{}),
	variedCase("/output", "the same, and every job has a small output", 10, appLoad{output: true}),
	variedCase("/full-history", "the same, with a history that is full", 10, appLoad{fullHistory: true}),
	variedCase("/1KB", "the same, with payloads of 1 KB", 10, appLoad{payload: 1000}),
	keepingPayloads(variedCase("/1KB", "", 10, appLoad{payload: 1000})),
	variedCase("/limit", "the same, while a plan's in_flight holds back another tenant's job", 10, appLoad{hold: limitHold}),
	variedCase("/lock", "the same, while a lock holds back another tenant's job", 10, appLoad{hold: lockHold}),
	variedCase("/slow-start", "the same, while the slow start holds back a tenant whose jobs hang", 10, appLoad{hold: slowStartHold}),
	variedCase("/spare-slots", "the same with two tenants, so that spare slots hold back both", 2, appLoad{}),
	emptyCase(1, "", "one worker with one handler that does nothing", appLoad{divisor: 20}),
	emptyCase(handlers, "", "one worker with 64 handlers that do nothing", appLoad{}),
	emptyCase(handlers, "/output", "the same, and every job has a small output", appLoad{output: true}),
	emptyCase(handlers, "/full-history", "the same, with a history that is full", appLoad{fullHistory: true}),
	emptyCase(handlers, "/1KB", "the same, with payloads of 1 KB", appLoad{payload: 1000}),
	keepingPayloads(emptyCase(handlers, "/1KB", "", appLoad{payload: 1000})),
	{Name: appPrefix + "idle", Description: "the time from a publish to one of 64 idle handlers, at 100 jobs a second", measure: (*bench).measureIdleApp, tenants: 10, handlers: handlers, app: &appLoad{workers: 1}},
}

func variedCase(variant, description string, tenants int, load appLoad) Case {
	load.workers, load.divisor, load.varied = 4, 2, true
	return backlogCase("varied", variant, Case{Description: description, tenants: tenants, agents: 2, handlers: 8, app: &load})
}

func emptyCase(handlers int, variant, description string, load appLoad) Case {
	load.workers = 1
	return backlogCase(fmt.Sprint("empty=", handlers), variant, Case{Description: description, tenants: 10, handlers: handlers, app: &load})
}

// keepingPayloads turns c into its variant with history.max_payload, which is compared with c.
func keepingPayloads(c Case) Case {
	c.Name, c.compareWith, c.Description = c.Name+"/kept", c.Name, "the same, and the history keeps the payloads"
	c.app.keepsPayloads = true
	return c
}

// backlogCase names c, and compares it with the case of which it is a variant.
func backlogCase(name, variant string, c Case) Case {
	c.Name, c.measure = appPrefix+name+variant, (*bench).measureAppBacklog
	if variant != "" {
		c.compareWith = appPrefix + name
	}
	return c
}

// AllAppCases returns [AppCases], followed by the same cases with three replicas.
func AllAppCases() []Case {
	all := slices.Clone(AppCases)
	rename := strings.NewReplacer(appPrefix, appPrefix+"replicas=3/").Replace
	for _, c := range AppCases {
		c.Name, c.compareWith, c.replicas = rename(c.Name), rename(c.compareWith), 3
		all = append(all, c)
	}
	return all
}

// HasWorkers reports whether c starts workers as separate processes.
func (c Case) HasWorkers() bool { return c.app != nil }

// historyJobs returns the number of jobs that fill the history of a case with fullHistory.
func (o *Options) historyJobs() int {
	return historyPerMessage * min(o.Messages, initHistoryJobs/historyPerMessage)
}

// initQueues returns the queues of init's file as a section of a configuration, with the changes that case c needs.
func (o *Options) initQueues(c Case) (string, error) {
	expanded, err := config.Expand("init's file", []byte(o.InitFile), nil) // a baseline may not know the preset
	if err != nil {
		return "", fmt.Errorf("bench: %w", err)
	}
	var file struct {
		Queues []map[string]any `yaml:"queues"`
	}
	if err := yaml.Unmarshal(expanded, &file); err != nil || len(file.Queues) != 1 {
		return "", fmt.Errorf("bench: init's file: %w", cmp.Or(err, errors.New("it must have one queue")))
	}
	queue := file.Queues[0]
	storage, ok := queue["storage"].(map[string]any)
	if !ok {
		return "", errors.New("bench: init's file: its queue must have a storage section")
	}
	storage["replicas"] = c.replicas
	history := map[string]any{"max_age": queue["history"]}
	queue["history"] = history
	if c.app.fullHistory {
		history["max_jobs"] = o.historyJobs()
	}
	if c.app.keepsPayloads {
		history["max_payload"] = c.app.payload
	}
	if c.app.hold.inFlight > 0 {
		queue["plans"] = map[string]any{heldTenant: map[string]any{"in_flight": c.app.hold.inFlight}}
		queue["tenants"] = map[string]any{heldTenant: heldTenant}
	}
	text, err := yaml.Marshal(file)
	return string(text), err
}
