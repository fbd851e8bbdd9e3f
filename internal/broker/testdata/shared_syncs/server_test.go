// Package sharedsyncs tests nats-server-shared-syncs.patch and nats-server-synced-removals.patch in deploy/release. It
// needs only NATS and strace:
//
//	deploy/release/build --test ./internal/broker/testdata/shared_syncs
package sharedsyncs

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

const (
	timeout = time.Minute
	// blocks is the folder with the files of the stream S.
	blocks = "jetstream/$G/streams/S/msgs"
)

// TestMain runs a server instead of the tests if SERVE names a store. That server shuts down when its standard input ends.
func TestMain(m *testing.M) {
	dir := os.Getenv("SERVE")
	if dir == "" {
		os.Exit(m.Run())
	}
	s := serve(&server.Options{StoreDir: dir, SyncAlways: true, Host: "127.0.0.1", Port: -1})
	fmt.Println(os.Getpid(), s.ClientURL())
	_, _ = io.Copy(io.Discard, os.Stdin)
	s.Shutdown()
}

func serve(o *server.Options) *server.Server {
	o.JetStream, o.NoSigs = true, true
	s, err := server.NewServer(o)
	if err != nil {
		panic(err)
	}
	s.Start()
	if !s.ReadyForConnections(timeout) {
		panic("the server is not ready")
	}
	return s
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// client is a connection to a server with the stream S.
type client struct {
	t *testing.T
	*nats.Conn
	js   nats.JetStreamContext
	stop func()
	// shutDown ends a traced server cleanly, which writes its index.
	shutDown func()
}

func connect(t *testing.T, url string, stop func(), options ...nats.Option) *client {
	nc, err := nats.Connect(url, append(options, nats.NoReconnect())...)
	check(t, err)
	js, err := nc.JetStream(nats.MaxWait(timeout))
	check(t, err)
	c := &client{t: t, Conn: nc, js: js, stop: sync.OnceFunc(func() { nc.Close(); stop() })}
	t.Cleanup(c.stop)
	return c
}

// open runs a server in this process. The client's stop shuts it down.
func open(t *testing.T, o server.Options) *client {
	o.DontListen = true
	s := serve(&o)
	return connect(t, "", func() { s.Shutdown(); s.WaitForShutdown() }, nats.InProcessServer(s))
}

// trace runs a server that syncs each write under strace, and returns the trace's file. The client's stop kills it.
func trace(t *testing.T, dir string, options ...string) (c *client, file string) {
	file = filepath.Join(t.TempDir(), "trace")
	cmd := exec.Command("strace", append(options, "-f", "--seccomp-bpf", "-y", "-xx", "-s", "4000000", "-o", file, os.Args[0])...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "SERVE="+dir), os.Stderr
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	var pid int
	var url string
	_, err = fmt.Fscanln(bufio.NewReader(out), &pid, &url)
	check(t, err)
	end := func() { _ = syscall.Kill(pid, syscall.SIGKILL) }
	c = connect(t, url, func() { end(); _ = cmd.Wait() })
	c.shutDown = func() { end = func() { _ = in.Close() }; c.stop() }
	return c, file
}

// create makes the stream S, which republishes its messages on notice.>.
func (c *client) create(config nats.StreamConfig, schedules bool) {
	config.Name, config.Subjects = "S", []string{"s.>"}
	config.AllowRollup, config.AllowDirect = true, true
	config.RePublish = &nats.RePublish{Source: "s.>", Destination: "notice.>", HeadersOnly: true}
	request, err := json.Marshal(struct {
		nats.StreamConfig
		Schedules bool `json:"allow_msg_schedules"`
		Batches   bool `json:"allow_atomic"`
	}{config, schedules, true})
	check(c.t, err)
	answer, err := c.Request("$JS.API.STREAM.CREATE.S", request, timeout)
	check(c.t, err)
	if strings.Contains(string(answer.Data), `"error"`) {
		c.t.Fatalf("%s", answer.Data)
	}
}

// oldMessages is the number of messages in a new store.
const oldMessages = 3

// newStore returns a store that was shut down cleanly. It has an index, which every later write makes outdated.
func newStore(t *testing.T, config nats.StreamConfig, schedules bool) string {
	dir := t.TempDir()
	c := open(t, server.Options{StoreDir: dir})
	c.create(config, schedules)
	for i := range oldMessages {
		c.send(message(fmt.Sprint("s.job.old", i)))
	}
	c.stop()
	return dir
}

// message returns a message with the given pairs of headers. About 80 of them fill the smallest block.
func message(subject string, headers ...string) *nats.Msg {
	m := nats.NewMsg(subject)
	m.Data = []byte(strings.Repeat("x", 300))
	for i := 0; i < len(headers); i += 2 {
		m.Header.Set(headers[i], headers[i+1])
	}
	return m
}

func job(name string) *nats.Msg { return message("s.job."+name, nats.MsgIdHdr, name) }

func schedule(name string, at time.Time) *nats.Msg {
	return message("s.at."+name, "Nats-Schedule", "@at "+at.UTC().Format(time.RFC3339Nano), "Nats-Schedule-Target", "s.due."+name)
}

func deletion(seq uint64) *nats.Msg {
	return &nats.Msg{Subject: "$JS.API.STREAM.MSG.DELETE.S", Reply: fmt.Sprint("answer.delete.", seq), Data: fmt.Appendf(nil, `{"seq":%d,"no_erase":true}`, seq)}
}

func (c *client) subscribe(subject string) *nats.Subscription {
	sub, err := c.SubscribeSync(subject)
	check(c.t, err)
	return sub
}

func (c *client) next(sub *nats.Subscription) *nats.Msg {
	m, err := sub.NextMsg(timeout)
	check(c.t, err)
	return m
}

// post sends the messages without a pause, and returns the subscription for their answers.
func (c *client) post(list ...*nats.Msg) *nats.Subscription {
	answers := c.subscribe("answer.>")
	for i, m := range list {
		if m.Reply == "" {
			m.Reply = fmt.Sprint("answer.", i)
		}
		check(c.t, c.PublishMsg(m))
	}
	return answers
}

// send sends the messages without a pause, and returns their answers in the order of arrival.
func (c *client) send(list ...*nats.Msg) (answers []string) {
	sub := c.post(list...)
	defer func() { _ = sub.Unsubscribe() }()
	for range list {
		answers = append(answers, string(c.next(sub).Data))
	}
	return answers
}

func (c *client) state() nats.StreamState {
	info, err := c.js.StreamInfo("S")
	check(c.t, err)
	return info.State
}

// contents returns the subjects of the stream's messages, by sequence.
func (c *client) contents() map[uint64]string {
	subjects := map[uint64]string{}
	sub := c.subscribe(nats.NewInbox())
	defer func() { _ = sub.Unsubscribe() }()
	check(c.t, c.PublishRequest("$JS.API.DIRECT.GET.S", sub.Subject, []byte(`{"seq":1,"next_by_subj":">","batch":100000}`)))
	for {
		m, err := sub.NextMsg(timeout)
		check(c.t, err)
		if m.Header.Get("Status") != "" {
			return subjects
		}
		subjects[sequenceOf(m)] = m.Header.Get(nats.JSSubject)
	}
}

func sequenceOf(m *nats.Msg) uint64 {
	seq, _ := strconv.ParseUint(m.Header.Get(nats.JSSequence), 10, 64)
	return seq
}
