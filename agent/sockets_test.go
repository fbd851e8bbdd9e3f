package agent

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
)

func TestAnAgentIsNotReadyUntilItsSocketIsBack(t *testing.T) {
	for _, name := range []string{"a.sock", "b.sock"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			dir := shortDir(t)
			a := New(settings(t, dir, embeddedServer(dir)), Options{})
			check(a.Start(t.Context()))
			defer a.Stop(context.Background())
			awaitReady := func() {
				t.Helper()
				for deadline := time.Now().Add(time.Minute); a.Ready() != nil && time.Now().Before(deadline); {
					time.Sleep(5 * time.Millisecond)
				}
				check(a.Ready())
			}
			awaitReady()

			// Another file takes the socket's place, so that the agent cannot listen again before it is asked.
			path := filepath.Join(dir, name)
			check(os.WriteFile(path+".new", nil, 0o600))
			check(os.Rename(path+".new", path))
			if err := a.Ready(); err == nil || !strings.Contains(err.Error(), path) {
				t.Errorf("without its socket, Ready returns %v", err)
			}
			check(os.Remove(path))
			awaitReady()
			c := client.New(path)
			defer c.Close()
			_, err := c.Status(t.Context())
			check(err)
		})
	}
}
