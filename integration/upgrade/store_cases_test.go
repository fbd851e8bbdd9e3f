//go:build long

package upgrade

import (
	"cmp"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A storeCase leaves data in a store with one program, and expects another to find it. The stores in testdata/stores hold what
// leave has left, so record them again after you change it.
type storeCase struct {
	name    string   // its folder in testdata/stores
	writers []string // the commits whose stores must open
	// embedded gives the agents an embedded server, and the stage none.
	embedded bool
	// eachServer repeats a change of release on the oldest supported server.
	eachServer bool
	// leave stops its agents before it returns.
	leave, find func(*stage)
}

// storeCases lists the cases that have recorded stores.
var storeCases = []storeCase{
	jobsInEveryState, delayedAndReplacedJobs, snoozesAndHistory, tenantRecords, schedulesEventsLocksAndSources, stepsTombstonesAndBudgets,
	signalsAndPausedKinds, leftJob, leaseFence, keptPayload, pausedSchedule, journalWithoutStreamName, journalWithForeignSequence,
}

// releasesSince returns a release and all later ones, followed by other commits.
func releasesSince(first string, others ...string) []string {
	return slices.Concat(harness.JournalReleases[slices.Index(harness.JournalReleases, first):], others)
}

// notes is what the writer's side of a case tells the reader's side. A recorded store has it as its archive's comment.
type notes struct {
	Stopped time.Time         // when the server had stopped
	Due     time.Time         `json:",omitzero"` // the earliest end of a short backoff or sleep
	Numbers map[string]uint64 `json:",omitzero"` // sequences and fences, by name
	Token   string            `json:",omitzero"` // of a job that still runs
	StepLog *api.StepLog      `json:",omitzero"`
	Pending *pendingJobs      `json:",omitzero"`
}

// A stage is the store of a case, and the program whose turn it is.
type stage struct {
	notes
	t      *testing.T
	server *harness.NATSServer // nil if the case is embedded
	dir    string              // the agents' folder, if the case is embedded
	id     string              // of the agent
	commit string              // of the program; empty for the code under test
}

// start runs the program whose turn it is. The file must not set "agent".
func (s *stage) start(file string) *harness.Agent { return s.startWith("", file) }

// startWith is like start, with further settings under "agent".
func (s *stage) startWith(agent, file string) *harness.Agent {
	s.t.Helper()
	settings := harness.Settings{Dir: s.dir, YAML: "agent: {id: " + s.id + ", " + agent + "}\n" + file}
	if s.commit != "" {
		settings.Binary = harness.ReleasedAgent(s.t, s.commit)
	}
	if s.server != nil {
		settings.NATS = s.server.URL
	}
	return harness.StartAgent(s.t, settings)
}

// operate runs a command of the program whose turn it is.
func (s *stage) operate(a *harness.Agent, args ...string) {
	s.t.Helper()
	if s.commit == "" {
		a.MustRun(args...)
		return
	}
	operateWith(s.t, harness.ReleasedAgent(s.t, s.commit), a, args...)
}

// operateWith runs a command of any release against an agent.
func operateWith(t *testing.T, binary string, a *harness.Agent, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Env = harness.Environment(a.Env()...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("fairlead %q: %v\n%s", args, err, out)
	}
}

// write lets the program of a commit leave its data, and stops the server. So the reader gets only what is in the files.
func (c storeCase) write(t *testing.T, server *harness.NATSServer, commit string) *stage {
	s := &stage{t: t, server: server, id: "writer", commit: commit, Numbers: map[string]uint64{}}
	if c.embedded {
		s.dir = harness.TempDir(t)
	}
	c.leave(s)
	if !c.embedded {
		server.Signal(harness.SIGTERM)
		server.Wait(harness.Timeout)
	}
	s.Stopped = time.Now()
	return s
}

// read starts the stage's server, and lets the program of a commit find the data.
func (c storeCase) read(s *stage, commit string) {
	s.commit = commit
	if !c.embedded { // an embedded store's next agent has the id of its last one
		s.id = "reader"
		s.server.Start()
	}
	c.find(s)
}

// startServer returns nil if the case is embedded.
func (c storeCase) startServer(t *testing.T) *harness.NATSServer {
	if c.embedded {
		return nil
	}
	return harness.StartNATS(t)
}

// changeRelease runs the case with real programs: an upgrade from each writer that this run builds, and a rollback to the
// previous release.
func (c storeCase) changeRelease(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, commit := range c.writers {
		t.Run("upgrade from "+commit, func(t *testing.T) { c.handOver(t, commit, "") })
	}
	if slices.Contains(c.writers, harness.PreviousRelease) {
		t.Run("rollback", func(t *testing.T) { c.handOver(t, "", harness.PreviousRelease) })
	}
}

// handOver takes two commits, one of which is empty.
func (c storeCase) handOver(t *testing.T, writer, reader string) {
	harness.ReleaseTree(t, cmp.Or(writer, reader)) // it may skip the test, or build for a minute
	harness.Parallel(t)
	run := func(t *testing.T, server *harness.NATSServer) { c.read(c.write(t, server, writer), reader) }
	if c.eachServer {
		harness.OnEachServer(t, run)
		return
	}
	run(t, c.startServer(t))
}

// awaitLeader waits until the agent with the given id leads the queue.
func awaitLeader(a *harness.Agent, queue, id string) {
	a.T.Helper()
	harness.Eventually(a.T, id+" leads "+queue, harness.Timeout, func() bool {
		var status api.QueueStatus
		return a.AdminCall("GET", "/v1/queues/"+queue, "", &status) == nil && status.Leader == id
	})
}
