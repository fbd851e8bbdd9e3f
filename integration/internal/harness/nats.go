package harness

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/bubble"
	"github.com/fairlead/fairlead/internal/testport"
)

// A NATSServer is a standalone server with JetStream on loopback.
type NATSServer struct {
	*Process
	T    *testing.T
	Port int
	Dir  string
	URL  string

	Flags  []string      // besides port and store
	Auth   []nats.Option // of the tests' own connections
	Binary string        // another nats-server; "" is the one of go.mod
	Env    []string      // NAME=value, beside the test's own

	virtual *bubble.NATS // nil on the real clock
}

// StartNATS runs a server and waits until JetStream answers.
func StartNATS(t *testing.T) *NATSServer {
	t.Helper()
	return StartNATSWith(t, "")
}

// StartNATSWith runs a server with lines of configuration, and tells how to sign in to it if they ask for that.
func StartNATSWith(t *testing.T, lines string, auth ...nats.Option) *NATSServer {
	t.Helper()
	s := &NATSServer{T: t, Port: FreePort(t), Dir: TempDir(t), Auth: auth}
	if lines != "" {
		file := filepath.Join(TempDir(t), "nats.conf")
		if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
		s.Flags = []string{"-c", file}
	}
	s.URL = fmt.Sprintf("nats://127.0.0.1:%d", s.Port)
	s.Start()
	return s
}

// FreePort finds a port that stays the same when the server is started again.
func FreePort(t *testing.T) int {
	t.Helper()
	return testport.Reserve(t)
}

// Start runs the server, again after a kill, on the same port and store.
func (s *NATSServer) Start() {
	s.T.Helper()
	s.Launch()
	s.AwaitJetStream()
}

// Launch runs the server and does not wait.
func (s *NATSServer) Launch() {
	s.T.Helper()
	if IsVirtual() {
		s.launchVirtually()
		return
	}
	s.Process = Start(s.T, "nats-server", exec.Command(cmp.Or(s.Binary, NATSBinary),
		append(s.Flags, "-js", "-sd", s.Dir, "-a", "127.0.0.1", "-p", strconv.Itoa(s.Port))...), s.Env...)
}

// AwaitJetStream waits until the server answers JetStream requests.
func (s *NATSServer) AwaitJetStream() {
	s.T.Helper()
	nc := s.Connect()
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		s.T.Fatal(err)
	}
	Eventually(s.T, "JetStream answers", Timeout, func() bool {
		_, err := js.AccountInfo(s.T.Context())
		return err == nil
	})
}

// Connect returns a plain NATS client, as a publisher without an agent has.
func (s *NATSServer) Connect() *nats.Conn {
	s.T.Helper()
	var nc *nats.Conn
	Eventually(s.T, "nats-server accepts connections", Timeout, func() (ok bool) {
		var err error
		options := append(slices.Clone(s.Auth), nats.Timeout(time.Second))
		if s.virtual != nil {
			options = append(options, nats.InProcessServer(s.virtual))
		}
		nc, err = nats.Connect(s.URL, options...)
		return err == nil
	})
	s.T.Cleanup(nc.Close)
	return nc
}

func (s *NATSServer) JetStream() jetstream.JetStream {
	s.T.Helper()
	js, err := jetstream.New(s.Connect())
	if err != nil {
		s.T.Fatal(err)
	}
	return js
}

// Restart stops the server cleanly, does something, and starts it again.
func (s *NATSServer) Restart(meanwhile func()) {
	s.T.Helper()
	s.Signal(SIGTERM)
	s.Wait(Timeout)
	meanwhile()
	s.Start()
}

func (s *NATSServer) Operator() StreamOperator { return StreamOperator{s.T, s.Connect()} }
