//go:build !unchanged_patch

package main

import (
	"debug/buildinfo"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

func TestThePatchOfNATSWorksAndIsStillNeeded(t *testing.T) {
	const reproduction, server = "internal/broker/testdata/revived_deletions.go", "github.com/nats-io/nats-server/v2"
	dir := t.TempDir()
	patched, plain := filepath.Join(dir, "patched"), filepath.Join(dir, "plain")
	check(t, runCommand("", nil, "./build", "-ldflags=-s -w", "-o", patched, reproduction))
	if out, err := exec.Command(patched).CombinedOutput(); err != nil {
		t.Errorf("with the patch: %v\n%s", err, out)
	}

	// These options share Go's build cache with the script build. The server compiles faster without optimisation.
	info, err := buildinfo.ReadFile(patched)
	check(t, err)
	env := []string{"GOTOOLCHAIN=" + info.GoVersion, "CGO_ENABLED=0", "GOFLAGS=", "GOWORK=off"}
	check(t, runCommand("../..", env, "go", "build", "-modfile=release.mod", "-trimpath", "-tags=timetzdata",
		"-gcflags="+server+"/server=-N -l -dwarf=false", "-ldflags=-s -w", "-o", plain, reproduction))
	switch out, err := exec.Command(plain).CombinedOutput(); {
	case err == nil:
		t.Errorf("%sSo the server needs no patch: remove nats-server.patch, and all that mentions it", out)
	case !strings.Contains(string(out), "deleted messages have returned"):
		t.Errorf("without the patch: %v\n%s", err, out)
	}

	// The SBOM and the scan read the modules from the binary.
	want, err := buildinfo.ReadFile(plain)
	check(t, err)
	if !slices.EqualFunc(info.Deps, want.Deps, func(a, b *debug.Module) bool { return *a == *b }) {
		t.Errorf("the patch changes the list of modules to\n%s\nfrom\n%s", info, want)
	}
}
