//go:build long

package recovery

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A smallDisk is a tmpfs of 64 MiB for an embedded server. It is mounted in the namespaces of a process that the test
// owns, so it needs no root, and goes away with the test.
type smallDisk struct {
	t    *testing.T
	path string
	// settings start an agent whose store is on the disk, and whose streams have far larger sizes.
	settings harness.Settings
}

func newSmallDisk(t *testing.T) *smallDisk {
	t.Helper()
	mountPoint := harness.TempDir(t)
	mount := "mount -t tmpfs -o size=64m none " + mountPoint
	if out, err := exec.Command("unshare", "-Urm", "sh", "-c", mount).CombinedOutput(); err != nil {
		harness.SkipUnlessCI(t, fmt.Sprintf("this system allows no private tmpfs: %v: %s", err, out))
	}
	holder := harness.Start(t, "tmpfs", exec.Command("unshare", "-Urm", "sh", "-c", mount+" && echo mounted && exec sleep 3600"))
	harness.Eventually(t, "the tmpfs is mounted", harness.Timeout, func() bool { return strings.Contains(holder.Stdout.String(), "mounted") })
	d := &smallDisk{t: t, path: fmt.Sprintf("/proc/%d/root%s", holder.Cmd.Process.Pid, mountPoint), settings: harness.Settings{ID: "a", Dir: harness.TempDir(t), YAML: `
queues:
  - name: q
    fair_share: {storage: true}
    history: 24h
    steps: true
    limits: {max_bytes: 1GiB}
    storage: {compression: none, journal_bytes: 1GiB, delayed_bytes: 1GiB, dead_letter_bytes: 256MiB, history_bytes: 256MiB, step_bytes: 256MiB}
`}}
	if err := os.Symlink(d.path, filepath.Join(d.settings.Dir, "jetstream")); err != nil {
		t.Fatal(err)
	}
	return d
}

// fill takes all free space, as another program would, until free is called.
func (d *smallDisk) fill() (free func()) {
	d.t.Helper()
	harness.LogFault(d.t, "full disk", "agent")
	f, err := os.Create(filepath.Join(d.path, "filler"))
	for err == nil {
		_, err = f.Write(make([]byte, 1<<20))
	}
	if !errors.Is(err, syscall.ENOSPC) {
		d.t.Fatal(err)
	}
	f.Close()
	return func() { os.Remove(f.Name()) }
}

func TestWorkResumesAfterAnotherProgramHasFilledTheDisk(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	d := newSmallDisk(t)
	a, jobs := harness.StartAgent(t, d.settings), harness.BatchJobs(100, "job", harness.BatchJob{})
	a.Batch("q", jobs...)
	free := d.fill()
	a.TryPublish("q", strings.Repeat("x", 100_000)) // fails on the disk, unless the agent has measured it already
	awaitProblem(a, []string{"disk_failed", "store_full"}, "disk", "only 0 MiB free")
	free()
	wantRecovery(a, jobs)
}

// A refused publish makes the leader halve the history. The tombstones of that purge need more than the rest of their
// file's last page, so NATS could write only a part of them.
func TestAFullDiskGetsNoPurge(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	d := newSmallDisk(t)
	a := harness.StartAgent(t, d.settings)
	app := a.App("q")
	for range 300 { // one at a time, so that each has its own messages in the history
		a.Batch("q", harness.BatchJobs(1, "finished", harness.BatchJob{})...)
		app.Take(1, 1)
	}
	free := d.fill()
	harness.Eventually(t, "the agent has measured the disk", harness.Timeout, func() bool { return a.HasWarning("only 0 MiB free") })
	_, refusal := a.TryPublish("q", "refused")
	harness.Equal(t, "the reason of a refusal", refusal.Reason, "store_full")
	harness.Eventually(t, "the purge is withheld", harness.Timeout, func() bool {
		return strings.Contains(a.Stderr.String(), "too full to record which messages are deleted")
	})
	free()
	wantRecovery(a, nil)
}

// The sleeping job keeps the stream's start, so the finished jobs behind it can only be deleted singly.
func TestFinishedJobsGoFirstOnAShortDisk(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	d := newSmallDisk(t)
	a, payload := harness.StartAgent(t, d.settings), strings.Repeat("x", 512<<10)
	a.Publish("q", "sleeps")
	a.RunNext(api.Settlement{Result: api.Snooze, Delay: "24h"})
	for range 200 { // more than the disk holds
		harness.Eventually(t, "a job is accepted", harness.Timeout, func() bool {
			_, refusal := a.TryPublish("q", payload)
			return refusal == nil
		})
		a.RunNext(api.Settlement{Result: api.Ack})
	}
	harness.Equal(t, "the sleeping jobs", len(a.ListJobs("state=retrying")), 1)
}

func TestAnAgentThatStartsOnAFullDiskWaitsForRoom(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	d := newSmallDisk(t)
	a, jobs := harness.StartAgent(t, d.settings), harness.BatchJobs(100, "job", harness.BatchJob{})
	a.Batch("q", jobs...)
	a.Stop()
	free := d.fill()
	a = harness.StartAgent(t, d.settings)
	awaitProblem(a, []string{"disk_failed"}, "disk", "only 0 MiB free")
	_, refusal := a.TryPublish("q", "refused")
	harness.Equal(t, "the reason of a refusal", refusal.Reason, "store_full")
	free()
	wantRecovery(a, jobs)
}

func TestAnImportIsRefusedBeforeItFillsTheDisk(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	d := newSmallDisk(t)
	a, payload := harness.StartAgent(t, d.settings), strings.Repeat("x", 512<<10)
	accepted := 0
	for warned := false; ; accepted++ {
		if _, refusal := a.TryPublish("q", payload); refusal != nil {
			harness.Equal(t, "the reason", refusal.Reason, "store_full")
			harness.WantText(t, refusal.Message, "disk")
			harness.Equal(t, "a warning came first", warned, true)
			break
		}
		warned = warned || a.HasWarning("New jobs will be refused")
	}
	a.Stop() // the server must be able to start with what is left
	a = harness.StartAgent(t, d.settings)
	first := a.App("q").Hold(1)[0]
	_, refusal := a.TryPublish("q", "from outside")
	harness.Equal(t, "a new job is still refused", refusal != nil, true)
	a.Publish("q", "a running job's follow-up", api.HeaderDelivery, first.Token)
	a.SettleOne(first, api.Settlement{Result: api.Ack})
	for range accepted {
		job := a.App("q").Hold(1)[0]
		a.Step(job, "step", string(harness.OutputOf(10_000)))
		harness.Equal(t, "the ack", a.SettleOne(job, api.Settlement{Result: api.Ack, Output: harness.OutputOf(10_000)}), api.StatusOK)
	}
	wantRecovery(a, nil)
	harness.Equal(t, "a write has failed", strings.Contains(a.Stderr.String(), "no space left"), false)
}

// limitFiles sets the size beyond which the agent's writes to a file fail.
func limitFiles(t *testing.T, a *harness.Agent, size string) {
	t.Helper()
	if out, err := exec.Command("prlimit", "--fsize="+size+":", "--pid", strconv.Itoa(a.Cmd.Process.Pid)).CombinedOutput(); err != nil {
		t.Fatalf("prlimit: %v: %s", err, out)
	}
}

// The free space does not show this fault, like a quota.
func TestTheEmbeddedServerRestartsAfterAFailedWrite(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	needPrlimit(t)
	probes := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	a := harness.StartAgent(t, harness.Settings{Probes: probes, YAML: "queues: [{name: q}, {name: volatile, storage: {type: memory}}]"})
	jobs := harness.BatchJobs(100, "job", harness.BatchJob{})
	a.Batch("q", jobs...)
	limitFiles(t, a, "1")
	harness.LogFault(t, "failed disk", "agent")
	a.TryPublish("q", "unknown")
	awaitProblem(a, []string{"disk_failed"}, "disk", "file too large", "by itself")
	status, reason, _ := harness.Probe(probes, "/readyz")
	harness.Equal(t, "the readiness", status, http.StatusServiceUnavailable)
	harness.WantText(t, reason, "disk")

	limitFiles(t, a, "unlimited")
	wantRecovery(a, jobs)
	harness.Eventually(t, "the queue in memory exists again", harness.Timeout, func() bool {
		_, refusal := a.TryPublish("volatile", "x")
		return refusal == nil
	})
	a.App("volatile").Take(1, 1)
}
