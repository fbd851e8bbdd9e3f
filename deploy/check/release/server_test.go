package release

import (
	"debug/buildinfo"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// The image and all packages contain the binary of this archive.
func TestTheEmbeddedServerOfTheRelease(t *testing.T) {
	dir := t.TempDir()
	mustRun(t, "", "tar", "-C", dir, "-xzf", built(t, "fairlead_*_linux_*.tar.gz"), "fairlead")
	binary := filepath.Join(dir, "fairlead")
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(info.Deps, func(m *debug.Module) bool {
		return m.Path == "github.com/nats-io/nats-server/v2" && m.Version == "v2.15.4"
	}) {
		t.Fatalf("the binary does not embed nats-server 2.15.4:\n%s", info)
	}

	server := filepath.Join(dir, "nats-server")
	mustRun(t, repository, "deploy/release/build", "-buildvcs=false", "-ldflags=-s -w", "-o", server, "github.com/nats-io/nats-server/v2")

	tests := []string{
		"TestReleasedAndSourceBuildsShareAStore", "TestReleasedBuildKeepsDelayedJobsDeletedThroughAKill", "TestAFullDiskGetsNoPurge",
		"TestARestoreReplacesStreamsThatFillTheAccountOfACluster",
		"TestReleasedServerSharesTheSyncsOfBulkOperations", "TestReleasedServerSharesTheSyncsOfDueJobs", "TestReleasedServerProvesItsSyncs",
	}
	recovery := exec.CommandContext(t.Context(), "go", "test", "-tags=long", "-count=1", "-v", "-run", "^("+strings.Join(tests, "|")+")$", "./integration/recovery")
	recovery.Dir = repository
	recovery.Env = append(recovery.Environ(), "FAIRLEAD_BINARY="+binary, "NATS_SERVER_BINARY="+server, "LONG_TESTS=1")
	out, err := recovery.CombinedOutput()
	if err != nil || strings.Count(string(out), "--- PASS: ") != len(tests) {
		t.Fatalf("the recovery tests on the released binary: %v\n%s", err, out)
	}
}
