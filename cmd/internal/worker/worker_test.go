package worker

import (
	"bytes"
	"context"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

// output collects what is written by several goroutines.
type output struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.String()
}

// testWorker is a worker in a test.
type testWorker struct {
	t         *testing.T
	out, errs output
	kill      context.CancelFunc
	done      chan Summary
}

// startTestWorker runs script for each message that waits at agent.
func startTestWorker(t *testing.T, agent *clienttest.Agent, script string) *testWorker {
	t.Helper()
	j := &testWorker{t: t, done: make(chan Summary, 1)}
	killed, kill := context.WithCancel(context.Background())
	j.kill = kill
	r, err := New(killed, []string{"sh", "-c", script}, &j.out, &j.errs)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	waiting, _ := agent.Waiting()
	go func() {
		defer close(ended)
		c := client.New(agent.Socket)
		defer c.Close()
		if err := c.Work(ctx, "default", 1, r.Handle, client.Limit(waiting), client.Logger(slog.New(slog.DiscardHandler))); err != nil {
			t.Error(err)
		}
		j.done <- r.Summary()
	}()
	t.Cleanup(func() { kill(); stop(); <-ended })
	return j
}

// wait waits for the worker's end.
func (j *testWorker) wait() Summary {
	j.t.Helper()
	select {
	case sum := <-j.done:
		return sum
	case <-time.After(20 * time.Second):
		j.t.Fatalf("the worker does not end\n%s", j.errs.String())
		return Summary{}
	}
}

func TestHowACommandEndsIsWhatBecomesOfItsMessage(t *testing.T) {
	for name, row := range map[string]struct {
		key, data, script string
		want              api.Settlement
	}{
		"done":                       {"k", "x", `[ "$(cat)" = x ]`, api.Settlement{Result: api.Ack}},
		"a payload that nobody read": {"k", strings.Repeat("x", 1<<20), "exit 0", api.Settlement{Result: api.Ack}},
		"something is left running":  {"k", "x", "sleep 60 & exit 0", api.Settlement{Result: api.Ack}},
		"failed":                     {"k", "x", "exit 3", api.Settlement{Result: api.Nack, Reason: "exit status 3"}},
		"failed, and said why": {
			"k", "x", `head -c 100000 /dev/zero | tr '\0' x >&2; echo >&2; printf 'some\n last \377 words ' >&2; exit 1`,
			api.Settlement{Result: api.Nack, Reason: "exit status 1: last \uFFFD words"},
		},
		"a key that no variable holds": {"a\x00b", "x", "exit 0", api.Settlement{Result: api.Nack, Reason: errNULInMetadata.Error()}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			agent := clienttest.New(t)
			agent.Put(0, row.key, row.data)
			startTestWorker(t, agent, row.script).wait()
			got := agent.Settled()[0]
			got.Token = ""
			if got != row.want {
				t.Errorf("got %+v, want %+v", got, row.want)
			}
		})
	}
}

func TestMetadataIsInTheEnvironment(t *testing.T) {
	agent := clienttest.New(t)
	c := client.New(agent.Socket)
	defer c.Close()
	if _, err := c.Publish(t.Context(), "default", client.Message{
		Data: []byte("x"), Priority: "low", Key: "te nant=ü\n", ID: "i 1", Kind: "mail", ContentType: "text/plain", Headers: map[string]string{"X-Re.gion": "e u"},
	}); err != nil {
		t.Fatal(err)
	}
	j := startTestWorker(t, agent, `env | grep ^FAIRLEAD_ | sort`)
	j.wait()
	got := regexp.MustCompile(`ENQUEUED_AT=20[-0-9:.TZ]+`).ReplaceAllString(j.out.String(), "ENQUEUED_AT=now")
	got = regexp.MustCompile(`TOKEN=t[0-9]+`).ReplaceAllString(got, "TOKEN=token")
	want := `
FAIRLEAD_ATTEMPT=1
FAIRLEAD_CONTENT_TYPE=text/plain
FAIRLEAD_COST=1
FAIRLEAD_ENQUEUED_AT=now
FAIRLEAD_FENCE=0
FAIRLEAD_HEADER_X_RE_GION=e u
FAIRLEAD_ID=i 1
FAIRLEAD_KEY=te nant=ü
FAIRLEAD_KIND=mail
FAIRLEAD_MAX_ATTEMPTS=5
FAIRLEAD_PRIORITY=2
FAIRLEAD_QUEUE=default
FAIRLEAD_SEQ=1
FAIRLEAD_SNOOZES=0
FAIRLEAD_TOKEN=token
`
	if strings.TrimLeft(got, "\n") != strings.TrimLeft(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// Its children are meant as well: here the shell itself ignores SIGTERM, and ends when its child does.
func TestARevokedCommandGetsSIGTERMAndNoSettlement(t *testing.T) {
	agent := clienttest.New(t)
	agent.Put(0, "k", "x")
	j := startTestWorker(t, agent, `sh -c 'trap "echo child ends; exit 0" TERM; echo "started $FAIRLEAD_TOKEN"; while :; do sleep 0.02; done' & trap "" TERM; wait`)
	waitFor(t, "the command", func() bool { return strings.Contains(j.out.String(), "started") })
	agent.Revoke(strings.Fields(j.out.String())[1], "expired")
	if sum := j.wait(); sum != (Summary{Lost: 1}) {
		t.Fatalf("got %+v", sum)
	}
	if !strings.Contains(j.out.String(), "child ends") {
		t.Errorf("no SIGTERM: %q", j.out.String())
	}
	if settled := agent.Settled(); len(settled) != 0 {
		t.Errorf("settled %+v", settled)
	}
}

func TestKillGivesBack(t *testing.T) {
	agent := clienttest.New(t)
	agent.Put(0, "k", "x")
	// It ignores SIGTERM, and so does its child.
	j := startTestWorker(t, agent, `trap "" TERM; echo started; while :; do sleep 0.05; done`)
	waitFor(t, "the command", func() bool { return strings.Contains(j.out.String(), "started") })
	j.kill()
	if sum := j.wait(); sum != (Summary{Killed: 1}) {
		t.Fatalf("got %+v", sum)
	}
	agent.Await(t, "the message", func() bool { waiting, _ := agent.Waiting(); return waiting == 1 })
}

// waitFor waits for what no agent can tell: the output of a command.
func waitFor(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.Now().Add(20 * time.Second)
	for tick := time.NewTicker(5 * time.Millisecond); !ok(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatalf("waited too long for %s", what)
		}
	}
}
