package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// A fakeCase is a case of the real agent that the fake agents must pass too.
type fakeCase struct {
	name     string
	run      func(*scene)
	attempts int  // the fake's limit
	quick    bool // whether the quick run has it
	delays   bool // whether a delayed job must run, which never happens in Go's fake
}

// fakeCases omits the cases that need what the fakes leave out: leases, real waits, limits, locks, ordered keys,
// ticks of schedules, a queue's status and a leader that asks jobs to give way. It also omits those that kill or block a
// worker, because a fake normally shares its worker's process.
var fakeCases = []fakeCase{
	{name: "ids and their options", run: repeatedIDs, attempts: 2, quick: true},
	{name: "bad options are refused", run: badOptions, attempts: 2, quick: true},
	{name: "a lookup tells how a job ended", run: endings, attempts: 2, quick: true},
	{name: "no key means no tenant", run: lookupsWithoutKey, attempts: 2},
	{name: "steps: resume after a failure", run: resumeAfterFailure, attempts: 2},
	{name: "steps: too large", run: oversizedSteps, attempts: 2},
	{name: "steps: duplicate and nested names", run: misusedSteps, attempts: 1},
	{name: "steps: a stopping worker pauses", run: pauseAtStop, attempts: 1},
	{name: "pauses: invalid sleeps", run: invalidSleeps, attempts: 1},
	{name: "pauses: a race against a sleep", run: raceAgainstSleep, attempts: 1},
	{name: "pauses: a sibling fails", run: siblingFails, attempts: 2},
	{name: "pauses: a stop in several branches", run: stopInBranches, attempts: 1},
	{name: "signals: outcomes", run: signalOutcomes, attempts: 1},
	{name: "signals: a wait beside a sleep", run: waitBesideSleep, attempts: 1},
	{name: "races: the earlier signal wins", run: raceOfSignals, attempts: 2},
	{name: "races: signals arrive during a run", run: raceWithinARun, attempts: 2},
	{name: "races: a sleep against a wait", run: raceOfSleepAndWait, attempts: 2},
	{name: "races: any order can be gathered", run: gatherSignals, attempts: 2},
	{name: "costs: declared and used", run: costsOfSteps, attempts: 1},
	{name: "slow and quick jobs", run: mixed, attempts: 2},
	{name: "an idle worker beside a busy one", run: idle, attempts: 2},
	{name: "payloads and metadata", run: payloads, attempts: 2, delays: true},
	{name: "a kind reaches handlers and lists", run: kinds, attempts: 2, delays: true},
	{name: "dedup says how long an id blocks", run: dedups, attempts: 2},
	{name: "a bad lock is refused", run: badLocks, attempts: 2},
	{name: "progress, output, wait, cancel", run: followed, attempts: 2},
	{name: "an id finds and cancels its job", run: oddIDs, attempts: 2},
	{name: "no report fails a job", run: oddReports, attempts: 1},
	{name: "wrapped verdicts", run: wrappedVerdicts, attempts: 1},
	{name: "an error keeps frames and causes", run: deepError, attempts: 1},
	{name: "a handler publishes", run: func(s *scene) { s.worker(1); s.expectFollowUps() }, attempts: 1},
	{name: "a delay that has passed", run: pastDelays, attempts: 2},
	{name: "middleware", run: aroundJobs, attempts: 1},
}

// Each client's conformance program works with the fake agent of its own language.
func TestFakes(t *testing.T) {
	longtest.WithTag(t)
	t.Parallel()
	for _, p := range programs {
		if p.work != "work" {
			continue
		}
		if p.name == "ruby" {
			p.command = []string{"ruby", "--disable-gems", "../ruby/conformance/relay.rb"}
		}
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			p.check(t)
			fakes := map[int]*agent{} // by the limit of attempts
			for i, c := range fakeCases {
				if !c.quick && !longtest.Enabled() || c.delays && p.name == "go" {
					continue
				}
				if fakes[c.attempts] == nil {
					fakes[c.attempts] = newFake(t, p.name, c.attempts)
				}
				t.Run(c.name, func(t *testing.T) { c.run(&scene{t, p, fakes[c.attempts], fakeQueue(i)}) })
			}
		})
	}
}

func fakeQueue(i int) string { return fmt.Sprint("case-", i) }

// newFake runs a language's fake agent, with the levels high and low, until the test ends.
func newFake(t *testing.T, language string, attempts int) *agent {
	t.Helper()
	a := &agent{t: t, fake: true}
	if language == "go" {
		fake := clienttest.New(t)
		fake.Levels, fake.MaxAttempts = []string{"high", "low"}, attempts
		for i := range fakeCases {
			fake.Queues = append(fake.Queues, fakeQueue(i))
		}
		a.socket = fake.Socket
	} else {
		a.socket = startFakeHost(t, language, attempts)
	}
	a.app = client.New(a.socket)
	t.Cleanup(a.app.Close)
	return a
}

// startFakeHost runs the program that holds a language's fake agent, and returns the socket's path, which it prints.
func startFakeHost(t *testing.T, language string, attempts int) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "fl") // t.TempDir() can be longer than a socket's path may be
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	command := map[string][2]string{
		"python": {"python3", "../python/conformance/fake.py"},
		"node":   {"node", "../node/conformance/fake.mjs"},
		"ruby":   {"ruby", "../ruby/conformance/fake.rb"},
	}[language]
	cmd := exec.Command(command[0], command[1], strconv.Itoa(attempts))
	cmd.Env = append(os.Environ(), "TMPDIR="+dir, "PYTHONPATH=../python")
	host := testbinary.Start(t, "the fake agent", cmd)
	await(t, "the fake agent prints its socket", func() bool { return strings.HasSuffix(host.Stdout.String(), "\n") })
	return strings.TrimSpace(host.Stdout.String())
}

// jobs returns the first page of the queue's jobs.
func (s *scene) jobs(query api.JobQuery) []api.Job {
	s.Helper()
	list, err := s.app.Jobs(s.Context(), s.queue, query)
	if err != nil {
		s.Fatal(err)
	}
	return list.Jobs
}

// allEnded reports whether every job has ended. It stands in for a queue's status, which not every fake has.
func (s *scene) allEnded() bool {
	return !slices.ContainsFunc(s.jobs(api.JobQuery{}), func(job api.Job) bool { return !job.State.Ended() })
}

// deadLetters returns the queue's dead letters. A fake has no such list, so there they are made from the dead jobs.
func (s *scene) deadLetters() (letters []api.DeadLetter, err error) {
	if !s.fake {
		list, err := s.admin.Dead(s.Context(), s.queue, 0)
		if err != nil {
			return nil, err
		}
		return list.Dead, nil
	}
	for _, job := range s.jobs(api.JobQuery{State: api.JobDead}) {
		letters = append(letters, api.DeadLetter{Reason: job.Reason, LastError: job.Attempts[len(job.Attempts)-1].Error})
	}
	return letters, nil
}
