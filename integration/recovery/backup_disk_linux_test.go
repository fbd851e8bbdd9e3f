//go:build long

package recovery

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// publishNoise publishes jobs that take the given MiB in a store and in a backup, because they cannot be compressed.
func publishNoise(a *harness.Agent, mib int) {
	a.T.Helper()
	payload := make([]byte, 512<<10)
	for range 2 * mib {
		rand.Read(payload)
		a.Publish("q", string(payload))
	}
}

func TestABackupLeavesRoomForJobs(t *testing.T) {
	harness.Parallel(t)
	d := newSmallDisk(t)
	a, dir := harness.StartAgent(t, d.settings), filepath.Join(d.path, "backup")
	publishNoise(a, 6)
	d.leave(20)
	stdout, stderr, code := harness.Command(t, nil, "backup", "create", dir, "--config", configPath(a))
	// The backup needs twice its 6 MiB and a little more, above the 32 MiB that it leaves.
	harness.Equal(t, "the output", stdout, dir+": needs another 25 MiB\n")
	harness.Equal(t, "the exit code", code, 73)
	harness.WantText(t, stderr, "32 MiB", "another disk")
	harness.Equal(t, "the free MiB", d.free()>>20 >= 19, true)
	a.Publish("q", "still accepted")
	backupOf(a) // a short disk does not prevent a backup onto another one
}

func TestNightlyBackupsMakeRoomButKeepTheNewest(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	d := newSmallDisk(t)
	a, folder := harness.StartAgent(t, d.settings), makeFolders(t, filepath.Join(d.path, "backups"), ".")
	publishNoise(a, 4)
	d.leave(50) // a backup needs 8 MiB while it runs, so three fit above 32 MiB
	for range 5 {
		output, code := nightlyBackup(t, a.Dir, configPath(a), folder, "7")
		harness.Equal(t, "the exit code after "+output, code, 0)
	}
	before := listBackups(t, folder)
	harness.Equal(t, "the backups beside the newest", strings.Count(before, "Z"), 2)

	// The two older backups hold 8 MiB. With 34 MiB free, they make enough room.
	newest, _ := os.Readlink(filepath.Join(folder, "latest"))
	for _, mib := range []int64{20, 30} {
		free := d.leave(mib)
		output, code := nightlyBackup(t, a.Dir, configPath(a), folder, "7")
		harness.Equal(t, "the exit code without room after "+output, code, 73)
		harness.WantText(t, output, "no backup was removed")
		harness.Equal(t, "the folder", listBackups(t, folder), before+", unfinished")
		a.Publish("q", "still accepted")
		free()
	}
	d.leave(34)
	output, code := nightlyBackup(t, a.Dir, configPath(a), folder, "7")
	harness.Equal(t, "the exit code with just enough room after "+output, code, 0)
	harness.Equal(t, "the folder", listBackups(t, folder), newest+", NEW, latest")
	harness.ReadText(t, filepath.Join(folder, newest, "SHA256SUMS"))
}

// backupFromAnotherDisk returns a backup of an agent with the settings of d, after publish has given it jobs.
func backupFromAnotherDisk(d *smallDisk, publish func(*harness.Agent)) string {
	a := harness.StartAgent(d.t, harness.Settings{YAML: d.settings.YAML})
	defer a.Stop()
	publish(a)
	return backupOf(a)
}

func TestARestoreThatDoesNotFitChangesNothing(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	d := newSmallDisk(t)
	dir := backupFromAnotherDisk(d, func(a *harness.Agent) { publishNoise(a, 20) })
	a := harness.StartAgent(t, d.settings)
	a.Submit("old")
	a.Stop()
	restore := []string{"backup", "restore", dir, "--replace", "--config", configPath(a)}
	for _, mib := range []int64{18, 30, 10} {
		free := d.leave(mib)
		_, stderr, code := harness.Command(t, nil, restore...)
		harness.Equal(t, "the exit code", code, 1)
		harness.WantText(t, stderr, "disk", "MiB", "nothing was changed")
		free()
	}
	a = harness.StartAgent(t, d.settings)
	harness.Equal(t, "the jobs", a.States("key=acme"), "old:waiting")
	a.Stop()

	d.leave(40)
	a.MustRun(restore...)
	a.MustRun(restore...) // this one fits only because it first deletes the streams
}

func TestARestoreFitsIfTheServerCompressesIt(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	d := newSmallDisk(t)
	d.settings.YAML = strings.Replace(d.settings.YAML, "compression: none", "compression: s2", 1)
	dir := backupFromAnotherDisk(d, func(a *harness.Agent) {
		for range 160 {
			a.Publish("q", strings.Repeat("x", 512<<10))
		}
	})
	a := harness.StartAgent(t, d.settings)
	a.Stop()
	a.MustRun("backup", "restore", dir, "--config", configPath(a))
}
