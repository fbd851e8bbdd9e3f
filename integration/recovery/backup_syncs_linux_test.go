//go:build long

package recovery

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// incompressible returns n different texts of about 1 KB.
func incompressible(n int) []string {
	texts := make([]string, n)
	for i := range texts {
		for range 40 {
			texts[i] += rand.Text()
		}
	}
	return texts
}

// The server gives up on a chunk after five seconds, which is the time of 100 syncs here.
func TestARestoreSucceedsOnADiskWithSlowSyncs(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: q}]\n"}
	a := harness.StartAgent(t, s)
	var jobs []harness.BatchJob
	for _, text := range incompressible(300) {
		jobs = append(jobs, harness.BatchJob{Data: text})
	}
	a.Batch("q", jobs...)
	dir := backupOf(a)
	a.Stop()

	s.NATS = harness.StartDiskWithSyncsOf(t, 50*time.Millisecond).URL
	restoreWith(t, s, dir)
	harness.Equal(t, "repeats", len(harness.StartAgent(t, s).WantRun(jobs)), 0)
}

func TestARestoreSyncsAnEmbeddedStoreAsAWhole(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.NeedStrace(t)
	a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: q}]\n"})
	const jobs = 2000
	a.Batch("q", harness.BatchJobs(jobs, "job", harness.BatchJob{})...)
	dir, store, trace := backupOf(a), harness.TempDir(t), filepath.Join(harness.TempDir(t), "trace")
	file := embeddedFile(t, "sync_interval: always, store_dir: "+store)
	restore := exec.CommandContext(t.Context(), "strace", "-f", "-y", "--seccomp-bpf", "-o", trace, "-e", "trace=fsync,pwrite64,write",
		harness.Fairlead, "backup", "restore", dir, "--config", file)
	harness.Equal(t, "the exit code", harness.Start(t, "restore", restore).Wait(harness.Timeout), 0)

	calls, err := os.ReadFile(trace)
	if err != nil {
		t.Fatal(err)
	}
	syncs, unsynced, bucketBegun := 0, map[string]bool{}, false
	for _, call := range regexp.MustCompile(`(\w+)\(\d+<([^>]+/streams/[^>]+\.blk)>`).FindAllStringSubmatch(string(calls), -1) {
		if call[1] == "fsync" {
			syncs++
			delete(unsynced, call[2])
			continue
		}
		if _, err := os.Stat(call[2]); err != nil { // the server replaces the first file of a new stream
			continue
		}
		if strings.Contains(call[2], "/KV_") && !bucketBegun {
			bucketBegun = true
			harness.Equal(t, "the unsynced files when the bucket marks the restore as complete", fmt.Sprint(unsynced), "map[]")
		}
		unsynced[call[2]] = true
	}
	harness.Equal(t, "the unsynced files at the end", fmt.Sprint(bucketBegun, unsynced), "true map[]")
	if syncs == 0 || syncs > jobs/20 {
		t.Errorf("%d syncs for %d jobs", syncs, jobs)
	}
	output, _ := besideAgent(t, file, "peek", "q")
	harness.WantText(t, output, "job")
}
