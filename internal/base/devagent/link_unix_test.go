//go:build linux || darwin

package devagent

import (
	"os"
	"path/filepath"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// leftBehind makes the link of an agent that was killed, and returns its target.
func leftBehind(t *testing.T) string {
	t.Setenv("TMPDIR", t.TempDir())
	socket := filepath.Join(os.TempDir(), "old.sock")
	must(t, os.WriteFile(socket, nil, 0o600))
	must(t, os.Mkdir(linkDir(), 0o700))
	must(t, os.Symlink(socket, filepath.Join(linkDir(), linkName)))
	return socket
}

func TestTheFirstLiveAgentIsFound(t *testing.T) {
	first := leftBehind(t) + ".new"
	must(t, os.WriteFile(first, nil, 0o600))
	withdraw, err := Announce(first)
	must(t, err)
	if _, err := Announce(first + ".second"); err == nil {
		t.Error("a second agent took the link")
	}
	if got, _ := Find(); got != first {
		t.Errorf("found %q, want %q", got, first)
	}
	withdraw()
	if _, err := os.Lstat(linkDir()); err == nil {
		t.Error("the folder stays")
	}
}

func TestOnlyAPrivateFolderCounts(t *testing.T) {
	for name, spoil := range map[string]func(*testing.T){
		"open to others": func(t *testing.T) { must(t, os.Chmod(linkDir(), 0o777)) },
		"a link": func(t *testing.T) {
			must(t, os.Rename(linkDir(), linkDir()+"x"))
			must(t, os.Symlink(linkDir()+"x", linkDir()))
		},
		"another user's": func(t *testing.T) {
			if err := os.Chown(linkDir(), os.Geteuid()+1, -1); err != nil {
				if os.Getenv("CI") != "" {
					t.Fatal("needs root:", err)
				}
				t.Skip("needs root")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			socket := leftBehind(t)
			spoil(t)
			if got, ok := Find(); ok {
				t.Errorf("found %s", got)
			}
			if _, err := Announce(socket); err == nil {
				t.Error("announced there")
			}
		})
	}
}
