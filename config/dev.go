package config

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// LoadDev loads a production configuration file for a local development run in dir.
//
// It keeps the file's queues and capsules, but with one replica and without restrictions on the socket's users. The
// server and the sockets come from [Dev], and the agent gets a random id. The file's values for these settings are not
// read, so their variables and secrets need not exist. If the variable of outbox.url is not set, Outbox is nil.
func LoadDev(path, dir string) (*Config, []Problem, error) {
	c, warnings, err := load(path, func(d *decoder) { d.dev = true })
	if err != nil {
		return nil, warnings, err
	}
	dev := Dev(dir)
	c.NATS.Embedded, c.Listen = dev.NATS.Embedded, dev.Listen
	c.NATS.Embedded.Overcommit = true
	return c, warnings, nil
}

// deploymentSettings lists the settings outside the nats section that LoadDev ignores, because they apply only to a
// real deployment.
var deploymentSettings = []string{"agent.id", "listen", "dashboard", "coordination.lead", "queues[].storage.replicas", "capsules[].allow_uids", "capsules[].allow_gids"}

// isIgnoredInDev reports whether the decoder runs for LoadDev and must leave the setting f at its default.
func (d *decoder) isIgnoredInDev(f field) bool {
	return d.dev && (slices.Contains(deploymentSettings, f.path) || strings.HasPrefix(f.path, "nats.") && f.path != "nats.prefix")
}

// DevAgent returns the [Dev] configuration with extra features for developing an app. Its queue keeps one day of
// history, and lets apps store steps, cancel jobs and set schedules.
func DevAgent(dir string) *Config {
	c := Dev(dir)
	q := &c.Queues[0]
	q.History, q.AppCancel = &History{MaxAge: 24 * time.Hour, MaxJobs: 100_000, MaxOutput: 64 << 10}, true
	q.Limits.MaxSchedulesPerKey = 1000
	q.Steps = &Steps{MaxBytes: 1 << 20}
	return c
}

// WithDevQueue returns a copy of c with an additional queue and capsule called name. Both have the settings that
// [DevAgent] uses. The name must not be in use.
func (c *Config) WithDevQueue(name string) (*Config, error) {
	if err := kinds["name"].checkText(name); err != nil {
		return nil, err
	}
	if _, most, _ := root.child("queues").itemBounds(); len(c.Queues) >= most {
		return nil, fmt.Errorf("an agent is limited to %d queues", most)
	}
	next, dev := *c, DevAgent("")
	queue, capsule := dev.Queues[0], dev.Capsules[0]
	queue.Name, capsule.Name, capsule.Queues = name, name, []string{name}
	next.Queues = append(slices.Clip(c.Queues), queue)
	next.Capsules = append(slices.Clip(c.Capsules), capsule)
	return &next, nil
}
