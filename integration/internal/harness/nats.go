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

	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/testport"
)

// A NATSServer is a standalone NATS server with JetStream, on the loopback interface.
type NATSServer struct {
	*Process
	T    *testing.T
	Port int
	Dir  string
	URL  string

	// Flags are passed to the server besides its port and store.
	Flags []string
	// Auth holds the options with which the test's own connections sign in.
	Auth []nats.Option
	// Binary is the program to run. The default is the nats-server of go.mod.
	Binary string
	// Env lists NAME=value pairs to add to the test's environment.
	Env []string

	virtual *bubble.NATS // nil on the real clock
}

// StartNATS runs a server and waits until JetStream answers.
func StartNATS(t *testing.T) *NATSServer {
	t.Helper()
	return StartNATSWith(t, "")
}

// StartNATSWith is like StartNATS, with lines as the server's configuration file. The test's own connections sign in
// with auth.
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

// FreePort reserves a TCP port for the rest of the test, so that a server can be restarted on it.
func FreePort(t *testing.T) int {
	t.Helper()
	return testport.Reserve(t)
}

// Start starts the server and waits until JetStream answers. After a kill, it restarts the server on the same port and
// store.
func (s *NATSServer) Start() {
	s.T.Helper()
	s.Launch()
	s.AwaitJetStream()
}

// Launch starts the server without waiting for it to answer.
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

// Connect waits until the server accepts connections, and returns a plain NATS connection. The connection is closed
// when the test ends.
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

// JetStream returns a JetStream client on a new connection.
func (s *NATSServer) JetStream() jetstream.JetStream {
	s.T.Helper()
	js, err := jetstream.New(s.Connect())
	if err != nil {
		s.T.Fatal(err)
	}
	return js
}

// Restart stops the server cleanly, calls meanwhile, and starts the server again.
func (s *NATSServer) Restart(meanwhile func()) {
	s.T.Helper()
	s.Signal(SIGTERM)
	s.Wait(Timeout)
	meanwhile()
	s.Start()
}

// Operator returns a StreamOperator on a new connection.
func (s *NATSServer) Operator() StreamOperator { return StreamOperator{s.T, s.Connect()} }
