//go:build !unchanged_patch

package main

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// buildPlain runs "go build" or "go test" like the script build, but without the patches. It returns the build
// information of the given patched program.
func buildPlain(t *testing.T, patched, verb string, args ...string) *buildinfo.BuildInfo {
	t.Helper()
	info, err := buildinfo.ReadFile(patched)
	check(t, err)
	// These options share Go's build cache with the script. The server compiles faster without optimisation.
	env := []string{"GOTOOLCHAIN=" + info.GoVersion, "CGO_ENABLED=0", "GOFLAGS=", "GOWORK=off"}
	check(t, runCommand("../..", env, "go", append([]string{
		verb, "-trimpath", "-tags=timetzdata",
		"-gcflags=github.com/nats-io/nats-server/v2/server=-N -l -dwarf=false", "-ldflags=-s -w",
	}, args...)...))
	return info
}

// The two patches share their tests, because both need a traced server.
func TestThePatchOfNATSForSharedSyncsAndThatForRemovalsWorkAndAreStillNeeded(t *testing.T) {
	if _, err := exec.LookPath("strace"); err != nil && os.Getenv("CI") == "" {
		t.Skip("strace is not installed")
	}
	const tests = "./internal/broker/testdata/shared_syncs"
	dir := t.TempDir()
	patched, plain := filepath.Join(dir, "patched"), filepath.Join(dir, "plain")
	check(t, runCommand("", nil, "./build", "--test", "-c", "-ldflags=-s -w", "-o", patched, tests))
	if out, err := exec.Command(patched).CombinedOutput(); err != nil {
		t.Errorf("with the patch: %v\n%s", err, out)
	}

	buildPlain(t, patched, "test", "-c", "-vet=off", "-o", plain, tests)
	out, _ := exec.Command(plain, "-test.v", "-test.run=^TestWaitingWritesShareTheirSyncs$").CombinedOutput()
	for _, writes := range []string{"publishes", "deletes", "schedules"} {
		if !regexp.MustCompile(`100 ` + writes + ` took \d{3} syncs`).Match(out) {
			t.Errorf("%s\nIf the server shares the syncs of %s without nats-server-shared-syncs.patch, remove that part of the patch", out, writes)
		}
	}
	for test, x := range map[string]struct{ fault, part string }{
		"TestAFailedSyncLeavesNoHoleBeforeLaterJobs": {"is lost", "the cut after a failed sync from nats-server-shared-syncs.patch"},
		"TestAConfirmedRemovalSurvivesAPowerCut":     {"removed messages have returned", "nats-server-synced-removals.patch"},
	} {
		if out, _ := exec.Command(plain, "-test.run=^"+test+"$").CombinedOutput(); !strings.Contains(string(out), x.fault) {
			t.Errorf("%s\nIf the stock server passes %s, remove %s", out, test, x.part)
		}
	}
}

func TestThePatchOfNATSForDeletionsWorksAndIsStillNeeded(t *testing.T) {
	checkPatch(t, "nats-server.patch", "revived_deletions.go", "deleted messages have returned")
}

func TestThePatchOfNATSForDueSchedulesWorksAndIsStillNeeded(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the program reads /proc")
	}
	checkPatch(t, "nats-server-due-schedules.patch", "due_schedules.go", "the files are read over and over")
}

// checkPatch checks that a program succeeds with the patches, and that it prints the fault without them.
func checkPatch(t *testing.T, patch, program, fault string) {
	t.Helper()
	reproduction, dir := "internal/broker/testdata/"+program, t.TempDir()
	run := func(binary string) ([]byte, error) {
		cmd := exec.Command(binary)
		cmd.Env = append(cmd.Environ(), "TMPDIR="+dir)
		return cmd.CombinedOutput()
	}
	patched, plain := filepath.Join(dir, "patched"), filepath.Join(dir, "plain")
	check(t, runCommand("", nil, "./build", "-ldflags=-s -w", "-o", patched, reproduction))
	if out, err := run(patched); err != nil {
		t.Errorf("with the patch: %v\n%s", err, out)
	}

	info := buildPlain(t, patched, "build", "-o", plain, reproduction)
	switch out, err := run(plain); {
	case err == nil:
		t.Errorf("%sSo the server needs no patch: remove %s, and all that mentions it", out, patch)
	case !strings.Contains(string(out), fault):
		t.Errorf("without the patch: %v\n%s", err, out)
	}

	// The SBOM and the scan read the modules from the binary.
	want, err := buildinfo.ReadFile(plain)
	check(t, err)
	if !slices.EqualFunc(info.Deps, want.Deps, func(a, b *debug.Module) bool { return *a == *b }) {
		t.Errorf("the patches change the list of modules to\n%s\nfrom\n%s", info, want)
	}
}
