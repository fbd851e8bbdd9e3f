package broker

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
)

// The page that says how to install Fairlead says what it needs.
func TestDeployPageNamesTheOldestServer(t *testing.T) {
	page, err := os.ReadFile("../../docs/deploy.md")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(page), OldestServer) {
		t.Errorf("docs/deploy.md does not say %s", OldestServer)
	}
}

// An agent that finds an old server says so when it connects, and as long as it is connected.
func TestOldServerIsNamed(t *testing.T) {
	for version, want := range map[string]string{
		"2.11.4":     "the NATS server has version 2.11.4, but Fairlead needs " + OldestServer + " or later. Queues may not work until you upgrade the server",
		OldestServer: "",
	} {
		var log lockedBuffer
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		c, err := Connect(ctx, Options{
			NATS: config.NATS{URLs: []string{startVersionServer(t, version, "")}, Prefix: "fl"}, Bucket: "b", Agent: "a",
			Logger: hclog.New(&hclog.LoggerOptions{Output: &log}),
		})
		if err != nil {
			t.Fatal(err)
		}
		got := c.OldServer()
		if want != "" {
			until(t, "it is logged", func() bool { return strings.Contains(log.String(), want) })
		}
		c.Close()
		if got != want {
			t.Errorf("%s: %q, want %q", version, got, want)
		}
		if logged := strings.Contains(log.String(), "or later. Queues may not work until you upgrade the server"); logged != (want != "") {
			t.Errorf("%s: logged %v:\n%s", version, logged, log.String())
		}
	}
}

// startVersionServer is a server that says its version, and answers pings.
func startVersionServer(t *testing.T, version, cluster string) (url string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); all.Wait() })
	all.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			all.Go(func() {
				defer func() { _ = conn.Close() }()
				_, _ = fmt.Fprintf(conn, "INFO {\"server_id\":\"S\",\"server_name\":\"old\",\"version\":%q,\"cluster\":%q,\"proto\":1,\"headers\":true,\"max_payload\":1048576}\r\n", version, cluster)
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					if lines.Text() == "PING" {
						_, _ = fmt.Fprint(conn, "PONG\r\n")
					}
				}
			})
		}
	})
	return "nats://" + l.Addr().String()
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func TestWhichServersSyncDirectories(t *testing.T) {
	for version, want := range map[string]bool{"2.15.3": false, "2.15.4": true, "2.15.10": true, "2.16.0-RC.1": true, "": true} {
		if got := syncsDirectories(version); got != want {
			t.Errorf("%q: %v, want %v", version, got, want)
		}
	}
}

func TestWhoIsWarnedOfDeletedJobsThatReturn(t *testing.T) {
	external := func(version, cluster string) config.NATS {
		return config.NATS{URLs: []string{startVersionServer(t, version, cluster)}}
	}
	const upgrade = "Upgrade it to 2.14.11, or to 2.15.4 or later. That makes the fault rarer, because it then takes two kills"
	for name, row := range map[string]struct {
		nats config.NATS
		cure string // "" for no warning
	}{
		"2.14.10":             {external("2.14.10", ""), upgrade},
		"2.14.11":             {external("2.14.11", ""), ""},
		"2.15.3":              {external("2.15.3", ""), upgrade},
		"2.15.4":              {external("2.15.4", ""), ""},
		"a cluster":           {external("2.15.3", "c"), ""},
		"the embedded server": {config.NATS{Embedded: &config.Embedded{SyncInterval: time.Minute, StoreDir: t.TempDir()}}, ""},
	} {
		row.nats.Prefix = "fl"
		if got := connect(t, Options{NATS: row.nats}).CrashWarning(); !strings.Contains(got, row.cure) || (got == "") != (row.cure == "") {
			t.Errorf("%s: the warning is %q, want %q", name, got, row.cure)
		}
	}
}
