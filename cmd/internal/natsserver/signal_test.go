package natsserver

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// No process has an id this high, and these tests send no real signal.
const base = 50_000_000

func TestASignalReachesOnlyServers(t *testing.T) {
	others := map[int]string{
		base + 1: "/usr/bin/fairlead run --config nats-server", base + 2: "fairlead run -- fairlead nats-server", base + 3: "sudo fairlead nats-server",
		base + 4: "man nats-server", base + 5: "fairlead-nats-server run", base + 6: "", os.Getpid(): "fairlead nats-server --signal reload",
	}
	builtIn, stock := map[int]string{base + 10: "/usr/bin/fairlead nats-server -c f"}, map[int]string{base + 20: "/opt/nats-server -js"}
	both := map[int]string{base + 10: "renamed nats-server", base + 20: "nats-server"}
	pidFile := filepath.Join(t.TempDir(), "pid")
	if err := os.WriteFile(pidFile, fmt.Appendln(nil, base+10), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		servers       map[int]string
		request, want string
	}{
		{builtIn, "reload", "[10 hangup] <nil>"},
		{map[int]string{base + 10: "/opt/fairlead-1.5.0 nats-server"}, "reload", "[10 hangup] <nil>"},
		{stock, "term", "[20 terminated] <nil>"},
		{nil, "reload", "[] no nats-server processes running"},
		{both, "reload", "[] multiple nats-server processes running: [50000010 50000020]"},
		{both, "quit=50000020", "[20 interrupt] <nil>"},
		{both, "reload=" + pidFile, "[10 hangup] <nil>"},
		{both, "reload=*", "[10 hangup 20 hangup] <nil>"},
		{both, "reload=5000001*", "[10 hangup] <nil>"},
		{both, "stop=50000001", "[] process 50000001 is not a running NATS server"},
		{both, "stop=-1", "[] process -1 is not"},
		{both, "stop=x", "[] invalid pid: x"},
		{builtIn, "nothing", `[] unknown signal "nothing"`},
	} {
		var sent []any
		err := signaller{
			programs: []string{"renamed"},
			processes: func() (map[int][]string, error) {
				all := map[int][]string{}
				for _, lines := range []map[int]string{others, x.servers} {
					for pid, line := range lines {
						all[pid] = strings.Fields(line)
					}
				}
				return all, nil
			},
			kill: func(pid int, signal syscall.Signal) error { sent = append(sent, pid-base, signal); return nil },
		}.send(x.request)
		if got := fmt.Sprint(sent, err); !strings.HasPrefix(got, x.want) {
			t.Errorf("%s gives %s, want %s", x.request, got, x.want)
		}
	}
}

func TestTheListOfProcessesHasThisOne(t *testing.T) {
	if all, err := listProcesses(); !slices.Equal(all[os.Getpid()], os.Args) {
		t.Errorf("its arguments are %q, want %q: %v", all[os.Getpid()], os.Args, err)
	}
}
