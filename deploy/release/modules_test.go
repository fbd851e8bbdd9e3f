package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestTheModulesOfAReleaseFollowGoMod(t *testing.T) {
	fresh := t.TempDir()
	check(t, runCommand("", nil, "./write-modules", fresh))
	for _, name := range []string{"release.mod", "release.sum"} {
		want, err := os.ReadFile(filepath.Join(fresh, name))
		check(t, err)
		got, err := os.ReadFile(filepath.Join("../..", name))
		check(t, err)
		if !bytes.Equal(got, want) {
			t.Errorf("%s is out of step with go.mod: run deploy/release/write-modules", name)
		}
	}
}
