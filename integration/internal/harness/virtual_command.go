package harness

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// commandPoll is the virtual time that passes when a command repeats a request, as it does while it waits for something.
const commandPoll = 100 * time.Millisecond

// A commandRelay lets a virtual test run the binary's commands. The process and its sockets are real, so they live outside the
// bubble, and the test's goroutine makes each of their requests for them.
//
// The relay's channels are made outside the bubble too. The virtual clock therefore stands still while the test waits for the process,
// and runs only while the agent works on a request. The process still sees the real date, and gets each answer in one piece.
type commandRelay struct {
	commands chan *exec.Cmd      // test to relay
	requests chan relayedRequest // relay to test
	answers  chan relayedAnswer  // test to relay
	ended    chan error          // relay to test

	running sync.Mutex // held during a command
	asking  sync.Mutex // held from a request to its answer
}

type relayedRequest struct {
	socket       string // the name of its file
	method, path string
	headers      []string // name, value, name, value
	body         []byte
}

type relayedAnswer struct {
	head *http.Response // nil if the agent did not answer
	body []byte
}

// startCommandRelay must be called outside a bubble. The relay runs until commands is closed.
func startCommandRelay() *commandRelay {
	r := &commandRelay{commands: make(chan *exec.Cmd), requests: make(chan relayedRequest), answers: make(chan relayedAnswer, 1), ended: make(chan error, 1)}
	go func() {
		for cmd := range r.commands {
			r.ended <- r.serve(cmd)
		}
	}()
	return r
}

// serve runs a command against sockets of the relay.
func (r *commandRelay) serve(cmd *exec.Cmd) error {
	dir, err := os.MkdirTemp("", "fl")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for _, socket := range []string{"agent.sock", "admin.sock"} {
		l, err := net.Listen("unix", filepath.Join(dir, socket))
		if err != nil {
			return err
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, in *http.Request) { r.relay(socket, w, in) })}
		go func() { _ = server.Serve(l) }()
		defer func() { _ = server.Close() }()
	}
	cmd.Env = append(cmd.Env, "FAIRLEAD_SOCKET=unix://"+filepath.Join(dir, "agent.sock"))
	return testbinary.Adopt(cmd).Run() // outside the bubble, because it may start the guard, which is a process too
}

func (r *commandRelay) relay(socket string, w http.ResponseWriter, in *http.Request) {
	body, err := io.ReadAll(in.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	request := relayedRequest{socket: socket, method: in.Method, path: in.RequestURI, body: body}
	for name := range in.Header {
		request.headers = append(request.headers, name, in.Header.Get(name))
	}
	r.asking.Lock()
	defer r.asking.Unlock()
	select {
	case r.requests <- request:
	case <-in.Context().Done():
		return
	}
	answer := <-r.answers
	if answer.head == nil {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), answer.head.Header)
	w.WriteHeader(answer.head.StatusCode)
	_, _ = w.Write(answer.body)
}

// run runs a command against a virtual agent, and waits for its end.
func (r *commandRelay) run(a *Agent, cmd *exec.Cmd) error {
	if a == nil {
		return errors.New("in virtual time, a command can only talk to an agent")
	}
	if !r.running.TryLock() {
		return errors.New("in virtual time, only one command can run at a time")
	}
	defer r.running.Unlock()
	r.commands <- cmd
	seen := map[string]bool{}
	for {
		select {
		case err := <-r.ended:
			return err
		case request := <-r.requests:
			if request.path == "/v1/session" {
				r.answers <- relayedAnswer{}
				a.T.Error("in virtual time, a command cannot open a session: its answer never ends")
				continue
			}
			line := fmt.Sprint(request.method, request.path, request.body)
			if seen[line] {
				time.Sleep(commandPoll)
			}
			seen[line] = true
			client := &http.Client{Transport: &http.Transport{DialContext: DialSocket(filepath.Join(a.Dir, request.socket)), DisableKeepAlives: true}}
			head, body, _ := a.Call(client, request.method, request.path, request.body, request.headers...)
			r.answers <- relayedAnswer{head, body}
		}
	}
}
