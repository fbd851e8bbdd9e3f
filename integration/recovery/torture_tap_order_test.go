//go:build long

package recovery

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestTheWiretapRecordsADeliveryBeforeItsWorkerGetsIt(t *testing.T) {
	socket := filepath.Join(harness.TempDir(t), "agent.sock")
	listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	agent := &httptest.Server{Listener: listener, Config: &http.Server{ReadHeaderTimeout: harness.Timeout}}
	agent.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, `{"token":"t","data":"job quick"}`)
	})
	agent.Start()
	defer agent.Close()

	tap := newWiretap()
	worker, tapped := net.Pipe()
	var relay sync.WaitGroup
	relay.Go(func() { tap.relay(t, tapped, socket) })
	defer relay.Wait()
	defer worker.Close()
	fmt.Fprint(worker, "POST /v1/capsules/main/pull HTTP/1.1\r\nHost: agent\r\n\r\n")
	// The pipe has no buffer, so the relay stays in its write while the rest of the answer is unread.
	if _, err := worker.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	harness.Equal(t, "recorded deliveries", len(tap.deliveries()["job"]), 1)
}

func TestTheWiretapKeepsSessionEventsThatOvertakeADelivery(t *testing.T) {
	tap := newWiretap()
	if err := tap.follow(strings.NewReader(`{"session":"ended"} {"token":"revoked"}`)); !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	tap.delivered(tappedItem{Token: "revoked", Data: "job"}, "ended")
	tap.delivered(tappedItem{Token: "valid", Data: "job"}, "open")
	deliveries := tap.deliveries()["job"]
	harness.Equal(t, "recorded deliveries", len(deliveries), 2)
	for i, d := range deliveries {
		harness.Equal(t, "revoked", d.revoked, i == 0)
		harness.Equal(t, "orphaned", d.orphaned, i == 0)
	}
}
