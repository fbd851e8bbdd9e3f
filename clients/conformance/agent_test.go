package conformance

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
	"github.com/fairlead/fairlead/internal/testkit/testport"
)

// noCapsule, as the lines of a capsule, leaves a queue with its implicit one.
const noCapsule = "-"

// An agent is a running fairlead. Its capsules are called as their only queue.
type agent struct {
	*testbinary.Process // the latest run
	t                   *testing.T
	queues              map[string][2]string // more lines of each, and of its capsule
	binary              string
	more                string // top-level lines of its file
	dir                 string
	socket              string
	app                 *client.Client
	admin               *client.Client
	fake                bool // a fake agent has only socket and app
}

// newAgent runs an agent until the test ends. nats is where its server is; "" is one of its own. queues has more lines for the
// queue and for the capsule of each name.
func newAgent(t *testing.T, nats string, queues map[string][2]string, options ...func(*agent)) *agent {
	t.Helper()
	dir, err := os.MkdirTemp("", "fl") // t.TempDir() can be longer than a socket's path may be
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	a := &agent{t: t, queues: queues, binary: fairlead, dir: dir, socket: filepath.Join(dir, "agent.sock")}
	for _, option := range options {
		option(a)
	}
	broker := "embedded: {store_dir: " + dir + "/jetstream, sync_interval: 2m}"
	if nats != "" {
		broker = "url: " + nats
	}
	text := fmt.Sprintf("nats: {%s}\nlisten: {socket: %s/agent.sock, probes_http: \"\", dashboard_http: \"\"}\nlog: {format: text}\nqueues:\n", broker, dir)
	var capsules strings.Builder
	for name, lines := range queues {
		text += fmt.Sprintf("  - {name: %s%s}\n", name, lines[0])
		if lines[1] == noCapsule {
			continue
		}
		if !strings.Contains(lines[1], "concurrency:") {
			lines[1] += ", concurrency: 1000"
		}
		fmt.Fprintf(&capsules, "  - {name: %s, queues: [%s]%s}\n", name, name, lines[1])
	}
	if err := os.WriteFile(dir+"/fairlead.yaml", []byte(a.more+text+"capsules:\n"+capsules.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	a.app, a.admin = client.New(a.socket), client.New(filepath.Join(dir, "admin.sock"))
	a.start()
	t.Cleanup(func() {
		a.app.Close()
		a.admin.Close()
	})
	return a
}

func (a *agent) start() {
	a.t.Helper()
	cmd := exec.Command(a.binary, "run", "--config", a.dir+"/fairlead.yaml")
	cmd.Env = append(environ(a.socket), testbinary.AllowUnsynced)
	a.Process = testbinary.Start(a.t, "the agent", cmd)
	ctx, cancel := context.WithTimeout(a.t.Context(), patience)
	defer cancel()
	if err := a.app.WaitReady(ctx); err != nil {
		a.t.Fatal(err)
	}
	// On a busy machine its socket can be there before its streams are.
	for name := range a.queues {
		await(a.t, "the agent has queue "+name, func() bool {
			_, err := a.app.Queue(ctx, name, 0)
			return err == nil
		})
	}
}

// publish stores messages with these payloads, in order. Their ids let it try again on a machine that is too busy for NATS to answer.
func (a *agent) publish(t *testing.T, queue string, payloads ...string) {
	t.Helper()
	for _, p := range payloads {
		m := client.Message{Data: []byte(p), ID: rand.Text()}
		await(t, "a message is stored", func() bool {
			_, err := a.app.Publish(t.Context(), queue, m)
			if err != nil && !client.IsRetryable(err) {
				t.Fatal(err)
			}
			return err == nil
		})
	}
}

// flood stores n messages with the same payload.
func (a *agent) flood(t *testing.T, queue string, n int, payload string) {
	t.Helper()
	missing := make([]string, n)
	for i := range missing {
		missing[i] = fmt.Sprintf(`{"data":%q,"id":"%d"}`, payload, i)
	}
	await(t, "a flood of messages is stored", func() bool {
		var failed []string
		err := a.app.PublishBatch(t.Context(), queue, strings.NewReader(strings.Join(missing, "\n")), func(l client.BatchLine) error {
			if l.Result.Error != nil {
				failed = append(failed, missing[l.Line-1])
			}
			return nil
		})
		if err == nil {
			missing = failed
		}
		return len(missing) == 0
	})
}

// holds waits until so many messages wait in a queue, and nobody has any. It gives up when nothing changes any more.
func (a *agent) holds(t *testing.T, queue string, waiting int) {
	t.Helper()
	last := ""
	for began, end := time.Now(), time.Now().Add(patience); ; sleepBetweenPolls(began) {
		late := time.Now().After(end)
		now := ""
		if q, err := a.app.Queue(t.Context(), queue, 0); err != nil {
			now = err.Error()
		} else if now = fmt.Sprintf("%d wait, %d are in flight", q.Waiting, q.InFlight); q.Waiting == uint64(waiting) && q.InFlight == 0 {
			return
		}
		if now != last {
			last, end = now, time.Now().Add(patience)
		} else if late {
			t.Fatalf("%s does not come to %d waiting and none in flight: %s", queue, waiting, last)
		}
	}
}

// A broker is a NATS server in this process, which can go away and come back.
type broker struct {
	t       *testing.T
	options server.Options
	server  *server.Server
}

func newBroker(t *testing.T) *broker {
	b := &broker{t: t, options: server.Options{
		Host: "127.0.0.1", Port: testport.Reserve(t), JetStream: true, StoreDir: t.TempDir(), NoLog: true, NoSigs: true,
	}}
	b.start()
	t.Cleanup(func() { b.stop() })
	return b
}

func (b *broker) start() {
	b.t.Helper()
	options := b.options // the server changes its own
	s, err := server.NewServer(&options)
	if err != nil {
		b.t.Fatal(err)
	}
	s.Start()
	if !s.ReadyForConnections(patience) {
		b.t.Fatal("the NATS server does not start")
	}
	b.server = s
}

func (b *broker) stop() {
	b.server.Shutdown()
	b.server.WaitForShutdown()
}

func (b *broker) url() string { return b.server.ClientURL() }

// away has the broker away for a while.
func (b *broker) away(d time.Duration) {
	b.stop()
	time.Sleep(d)
	b.start()
}
