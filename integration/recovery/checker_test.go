//go:build long

package recovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/integration/internal/checker"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// TestChecker runs the checker on the binary, and is part of make check. FAIRLEAD_SEED is its first seed, FAIRLEAD_SEEDS their number,
// FAIRLEAD_RELEASE a commit to test instead, and FAIRLEAD_BESIDE a commit that only one of the two agents runs. With -artifacts, go test keeps the whole trace of every queue.
func TestChecker(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	binaries, draw := agentBinaries{harness.Fairlead, harness.Fairlead}, checker.Draw
	if release := os.Getenv("FAIRLEAD_RELEASE"); release != "" {
		binaries, draw = agentBinaries{harness.ReleasedAgent(t, release), harness.ReleasedAgent(t, release)}, checker.DrawForRelease
	}
	if release := os.Getenv("FAIRLEAD_BESIDE"); release != "" {
		binaries[0], draw = harness.ReleasedAgent(t, release), checker.DrawForRelease // the first agent leads at first
	}
	forSeeds(t, 2, func(t *testing.T, seed int) {
		harness.Parallel(t)
		checkPlan(t, draw(seed), binaries)
	})
}

func TestCheckerInVirtualTime(t *testing.T) {
	forSeeds(t, longtest.Size(1, 8), func(t *testing.T, seed int) {
		harness.Virtually(t, func(t *testing.T) { checkPlan(t, checker.Draw(seed), agentBinaries{}) })
	})
}

func TestCheckerOverADay(t *testing.T) {
	harness.Slow(t)
	forSeeds(t, 2, func(t *testing.T, seed int) {
		harness.Virtually(t, func(t *testing.T) { checkPlan(t, checker.DrawDay(seed), agentBinaries{}) })
	})
}

// forSeeds runs a subtest for each of n seeds, unless FAIRLEAD_SEEDS gives another number.
func forSeeds(t *testing.T, n int, run func(t *testing.T, seed int)) {
	if text := os.Getenv("FAIRLEAD_SEEDS"); text != "" {
		var err error
		if n, err = strconv.Atoi(text); err != nil || n < 1 {
			t.Fatalf("FAIRLEAD_SEEDS is %q, and not a number above 0", text)
		}
	}
	test := t.Name()
	for i := range n {
		next := int(harness.Seed()) + i
		t.Run(fmt.Sprint("seed", next), func(t *testing.T) {
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("repeat it with: make check TEST=%s SEED=%d SEEDS=1 RELEASE=%s BESIDE=%s", test, next, os.Getenv("FAIRLEAD_RELEASE"), os.Getenv("FAIRLEAD_BESIDE"))
				}
			})
			run(t, next)
		})
	}
}

// agentBinaries has the program of each agent. In virtual time there are none.
type agentBinaries [checker.Agents]string

func checkPlan(t *testing.T, plan checker.Plan, binaries agentBinaries) {
	fleet := startCheckedFleet(t, plan, binaries)
	var jobs, deliveries, invitations int
	for _, report := range plan.Run(t.Context(), fleet) {
		jobs, deliveries, invitations = jobs+report.Jobs, deliveries+report.Deliveries, invitations+report.Invitations
		if err := os.WriteFile(filepath.Join(t.ArtifactDir(), report.Queue+".trace"), []byte(report.Trace+"\n"), 0o600); err != nil {
			t.Error(err)
		}
		for _, v := range report.Violations {
			t.Errorf("%s %s: BROKEN: %s: %s\n%s", t.Name(), report.Queue, v.Promise, v.Text, v.Trace)
		}
	}
	for i := range fleet.agents {
		fleet.alive(i)
	}
	if deliveries == 0 {
		t.Errorf("none of %d jobs was delivered, so hardly anything was checked", jobs)
	}
	t.Logf("%d jobs, %d deliveries, %d invitations to prefetch", jobs, deliveries, invitations)
}

// A checkedFleet is the agents and the server that the checker disturbs.
type checkedFleet struct {
	t      *testing.T
	server *harness.NATSServer
	proxy  *harness.CallProxy
	js     jetstream.JetStream
	files  [checker.Agents]harness.Settings
	agents [checker.Agents]*harness.Agent
}

func startCheckedFleet(t *testing.T, plan checker.Plan, binaries agentBinaries) *checkedFleet {
	size := ""
	if plan.FillsNATS() {
		size = "jetstream {max_file_store: 40MB}"
	}
	f := &checkedFleet{t: t, server: harness.StartNATSWith(t, size)}
	f.proxy = f.server.CallProxy()
	var err error
	if f.js, err = jetstream.New(f.server.Connect()); err != nil {
		t.Fatal(err)
	}
	for i := range f.agents {
		url := f.proxy.URL
		if plan.Distance > 0 {
			network := harness.NewLink(t, strings.TrimPrefix(url, "nats://"))
			network.Change(harness.LinkState{Delay: plan.Distance})
			url = network.URL
		}
		f.files[i] = harness.Settings{NATS: url, Dir: harness.TempDir(t), Binary: binaries[i], Flags: []string{"--sigint-restarts"},
			YAML: fmt.Sprintf("agent: {id: %s, drain_timeout: 100ms}\n%s", checker.AgentID(i), plan.Settings())}
		f.agents[i] = harness.StartAgent(t, f.files[i])
	}
	return f
}

func (f *checkedFleet) Virtual() bool { return harness.IsVirtual() }

func (f *checkedFleet) Dial(ctx context.Context, agent int, admin bool) (net.Conn, error) {
	name := "agent.sock"
	if admin {
		name = "admin.sock"
	}
	return harness.Dial(ctx, "unix", filepath.Join(f.files[agent].Dir, name))
}

// alive fails the test if an agent has ended without being told to.
func (f *checkedFleet) alive(agent int) bool {
	running := f.agents[agent].Running()
	if !running {
		f.t.Errorf("%s has ended by itself", checker.AgentID(agent))
	}
	return running
}

func (f *checkedFleet) Restart(agent int, kill bool) {
	a := f.agents[agent]
	if !f.alive(agent) || kill {
		a.Kill()
	} else {
		a.Signal(harness.SIGTERM)
		a.Wait(harness.Timeout) // its exit code says whether apps still held jobs
	}
	f.agents[agent] = harness.StartAgent(f.t, f.files[agent])
}

func (f *checkedFleet) AnnounceRestart(i int) {
	switch a := f.agents[i]; {
	case !f.alive(i):
	case f.Virtual():
		a.BeginStop(agent.StopToRestart)
	default:
		a.Signal(syscall.SIGINT)
	}
	f.agents[i].Wait(harness.Timeout)
	f.agents[i] = harness.StartAgent(f.t, f.files[i])
}

func (f *checkedFleet) StopUntil(end time.Time) {
	f.whileStopped(func() { time.Sleep(time.Until(end)) })
}

func (f *checkedFleet) Restore() {
	f.whileStopped(func() {
		dir := backupOf(f.agents[0])
		f.server.Restart(func() { f.server.Dir = harness.TempDir(f.t) })
		restoreWith(f.t, f.files[0], dir)
	})
}

// whileStopped stops both agents, calls the function, and starts them again.
func (f *checkedFleet) whileStopped(do func()) {
	for i, a := range f.agents {
		if f.alive(i) {
			a.Stop()
		}
	}
	do()
	for i := range f.agents {
		f.agents[i] = harness.StartAgent(f.t, f.files[i])
	}
}

func (f *checkedFleet) Payloads(ctx context.Context, queue string) (payloads []string, err error) {
	stream, err := f.js.Stream(ctx, "FL_Q_"+queue)
	if err != nil {
		return nil, err
	}
	for seq := uint64(1); ; {
		m, err := stream.GetMsg(ctx, seq, jetstream.WithGetMsgSubject(">"))
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return payloads, nil
		} else if err != nil {
			return nil, err
		}
		payloads, seq = append(payloads, string(m.Data)), m.Sequence+1
	}
}

func (f *checkedFleet) RestartNATS() {
	f.server.Signal(harness.SIGTERM)
	f.server.Wait(harness.Timeout)
	f.server.Start()
}

func (f *checkedFleet) FailRecord(queue string, lost bool, during func()) {
	f.proxy.Arm(harness.CallFault{Kind: "fl.j." + queue, Number: 1, Lost: lost})
	during()
	f.proxy.Disarm()
}

func (f *checkedFleet) KillBetweenWrites(queue string, agent int, dropsHistory bool, during func()) {
	f.proxy.Arm(harness.CallFault{Kind: map[bool]string{false: "fl.j.", true: "fl.history."}[dropsHistory] + queue, Number: 1, Dropped: true})
	var calls sync.WaitGroup
	calls.Go(during)
	time.Sleep(50 * time.Millisecond) // long enough for the other write, and too short for the history to count as slow
	f.proxy.Disarm()
	f.Restart(agent, true)
	calls.Wait()
}

func (f *checkedFleet) FillNATS(d time.Duration) {
	js := f.server.JetStream()
	f.server.CreateStream("FILLER", "filler")
	var refusal *jetstream.APIError
	for size := 512 << 10; size > 0; {
		if _, err := js.Publish(f.t.Context(), "filler", make([]byte, size)); errors.As(err, &refusal) {
			size /= 8
		} else if err != nil {
			f.t.Errorf("filling NATS: %v", err)
			break
		}
	}
	time.Sleep(d)
	harness.Equal(f.t, "deleting the filler", js.DeleteStream(f.t.Context(), "FILLER"), nil)
}

func (f *checkedFleet) FreezeNATS(d time.Duration) {
	f.server.Signal(syscall.SIGSTOP)
	time.Sleep(d)
	f.server.Signal(syscall.SIGCONT)
}
