package command

import (
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestCommandsUnderWorkNameTheirDelivery(t *testing.T) {
	agent := clienttest.New(t)
	socket := filepath.Join(filepath.Dir(agent.Socket), "mock.sock") // t.TempDir() can be too long for a socket
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	named := make(chan string, 1)
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		named <- r.Header.Get(api.HeaderDelivery)
		_, _ = io.WriteString(w, `{"seq":1,"duplicate":false}`+"\n")
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	s := newShell(t, nil)
	s.env["FAIRLEAD_SOCKET"], s.env["FAIRLEAD_TOKEN"] = socket, "t17"
	for _, line := range []string{"publish default", "publish default --batch -", "emit paid"} {
		s.app.stdin = strings.NewReader(`{"data":"x"}` + "\n")
		s.mustRun(0, strings.Fields(line)...)
		if got := <-named; got != "t17" {
			t.Errorf("fairlead %s named the delivery %q", line, got)
		}
	}
}

func TestANegativeDelayMeansNoWait(t *testing.T) {
	agent := clienttest.New(t)
	newShell(t, agent).mustRun(0, "publish", "default", "--delay", "-90s", "x")
	if waiting, _ := agent.Waiting(); waiting != 1 {
		t.Errorf("%d jobs wait, want 1", waiting)
	}
}
