package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/fairlead/fairlead/client"
)

// defaultName is the name of the first benchmark queue, and of the capsule that serves all the queues.
const defaultName = "default"

const (
	// configTemplate is the format string for an agent's configuration file.
	configTemplate = `
nats: {url: %q, prefix: %s}
log: {level: error, format: text}
listen: {socket: %[3]s/agent.sock, admin_socket: %[3]s/admin.sock, probes_http: %[4]q, dashboard_http: ""}
coordination: {bucket: %[2]s, lead: %[5]t}
%[6]s`
	// queuesTemplate is the format string for the queues in configTemplate, unless the case uses init's.
	queuesTemplate = "queues: [%s]\ncapsules: [{name: default, queues: [%s], concurrency: %d}]\n"
	// queueTemplate is the format string for one queue in queuesTemplate.
	queueTemplate = "{name: %s, priority_levels: 3, fair_share: %s, storage: {replicas: %d}, %s}"
)

// agentSetup holds the settings of one benchmark agent that do not come from the Case.
type agentSetup struct {
	url, prefix string // the NATS URL, and the prefix of the stream names
	dir         string // the folder for the configuration and the sockets
	probes      string // the address that serves /readyz; "" disables it
	lead        bool
}

// writeConfig writes a configuration file for an agent of case c into a.dir, and returns the file's path.
func (o *Options) writeConfig(c Case, a agentSetup) (path string, err error) {
	queues := c.queueSettings()
	if c.app != nil {
		if queues, err = o.initQueues(c); err != nil {
			return "", err
		}
	}
	path = filepath.Join(a.dir, "fairlead.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, configTemplate, a.url, a.prefix, a.dir, a.probes, a.lead, queues), 0o600); err != nil {
		return "", fmt.Errorf("bench: %w", err)
	}
	return path, nil
}

// queueSettings returns the queues of case c and their capsule, as sections of a configuration.
func (c Case) queueSettings() string {
	settings := c.settings
	if c.history {
		settings = "history: 24h, " + settings
	}
	names := []string{defaultName}
	for i := 1; i < c.queues; i++ {
		names = append(names, fmt.Sprint("queue-", i))
	}
	var queues []string
	for _, queue := range names {
		queues = append(queues, fmt.Sprintf(queueTemplate, queue, cmp.Or(c.share, "true"), c.replicas, settings))
	}
	concurrency := 1024
	if c.allSlots {
		concurrency = cmp.Or(c.handlers, handlers)
	}
	return fmt.Sprintf(queuesTemplate, strings.Join(queues, ", "), strings.Join(names, ", "), concurrency)
}

// startAgent starts an agent process for case c. It does not wait for the agent to become ready.
func (b *bench) startAgent(c Case, a agentSetup) (stop func(), err error) {
	path, err := b.writeConfig(c, a)
	if err != nil {
		return nil, err
	}
	if c.baseline {
		return b.StartBaseline("run", "--config", path)
	}
	return b.Start("run", "--config", path)
}

// withSetups calls body with one agentSetup for each agent of case c. Only the first agent may lead queues. Afterwards,
// it deletes the agents' folders and streams.
func (b *bench) withSetups(ctx context.Context, c Case, body func([]agentSetup) error) (err error) {
	s, err := b.serversFor(ctx, c)
	if err != nil {
		return err
	}
	prefix := newPrefix()
	defer func() { err = errors.Join(err, s.deleteStreams(prefix)) }()
	setups := make([]agentSetup, c.agents)
	for i := range setups {
		dir, err := os.MkdirTemp(b.Dir, "")
		if err != nil {
			return fmt.Errorf("bench: %w", err)
		}
		defer os.RemoveAll(dir)
		setups[i] = agentSetup{url: s.url, prefix: prefix, dir: dir, lead: i == 0}
	}
	return body(setups)
}

// withAgents starts the agents of case c, calls measure with a client for each, and then stops them. The agents share
// an empty queue, and the first agent is its leader.
func (b *bench) withAgents(ctx context.Context, c Case, measure func(apps []*client.Client) error) error {
	return b.withSetups(ctx, c, func(setups []agentSetup) error {
		var apps []*client.Client
		for _, a := range setups {
			stop, err := b.startAgent(c, a)
			if err != nil {
				return err
			}
			defer stop()
			app := client.New(filepath.Join(a.dir, "agent.sock"))
			defer app.Close()
			starting, cancel := context.WithTimeout(ctx, stallTimeout)
			defer cancel()
			if err := app.WaitReady(starting); err != nil {
				return err
			}
			apps = append(apps, app)
		}
		return measure(apps)
	})
}
