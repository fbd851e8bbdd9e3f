package main

import (
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// release holds the state that the build steps share. The last four fields are set when the binaries are built.
type release struct {
	source    string // a clone of the commit
	dist      string // the output folder
	platforms []platform

	version   string    // a semantic version without v
	revision  string    // the commit
	time      time.Time // the commit time, used for all timestamps
	toolchain string    // the version of Go that has built the binaries, such as go1.27.5
}

type platform struct{ os, arch string }

// choosePlatforms returns the platform named only, such as linux/amd64, or all platforms if only is empty or "all".
func choosePlatforms(only string) ([]platform, error) {
	all := []platform{{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}}
	chosen := slices.DeleteFunc(all, func(p platform) bool { return only != "" && only != "all" && only != p.os+"/"+p.arch })
	if len(chosen) == 0 {
		return nil, fmt.Errorf("there is no platform %q: choose linux/amd64, linux/arm64, darwin/amd64, darwin/arm64 or all", only)
	}
	return chosen, nil
}

// binary returns the path of the built binary for platform p.
func (r *release) binary(p platform) string {
	return filepath.Join(filepath.Dir(r.source), p.os+"_"+p.arch, "fairlead")
}

// file returns the path of a file in the output folder. It formats the name as fmt.Sprintf does.
func (r *release) file(format string, args ...any) string {
	return filepath.Join(r.dist, fmt.Sprintf(format, args...))
}

// clone clones the checked-out commit into the folder to. The go command can read the version and the commit from a
// clone, but not from a git worktree.
func clone(to string) error {
	top, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return fmt.Errorf("git rev-parse: %w", err)
	}
	return runCommand("", nil, "git", "clone", "--quiet", strings.TrimSpace(string(top)), to)
}

// buildBinaries builds a static binary for each platform.
func (r *release) buildBinaries() error {
	for _, p := range r.platforms {
		env := []string{"GOOS=" + p.os, "GOARCH=" + p.arch}
		err := runCommand(r.source, env, "deploy/release/build", "-buildvcs=true", "-ldflags=-s -w", "-o", r.binary(p), "./cmd/fairlead")
		if err != nil {
			return err
		}
		if err := r.readBuildInfo(r.binary(p)); err != nil {
			return err
		}
	}
	return nil
}

// archives packs each platform's binary into a tar.gz archive.
func (r *release) archives() error {
	for _, p := range r.platforms {
		files := []entry{{name: "fairlead", path: r.binary(p), mode: 0o755}, {name: noticesName, path: r.file(noticesName), mode: 0o644}}
		for _, name := range []string{"LICENSE", "README.md", "CHANGELOG.md"} {
			files = append(files, entry{name: name, path: filepath.Join(r.source, name), mode: 0o644})
		}
		if err := writeTarGz(r.file("fairlead_%s_%s_%s.tar.gz", r.version, p.os, p.arch), r.time, files); err != nil {
			return err
		}
	}
	return nil
}

// readBuildInfo sets r.version, r.revision, r.time and r.toolchain from the build information in a binary.
func (r *release) readBuildInfo(binary string) error {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return err
	}
	r.toolchain = info.GoVersion
	r.version = strings.TrimPrefix(info.Main.Version, "v")
	if strings.HasPrefix(r.version, "0.0.0-") { // the repository has no tag at all
		if r.version, err = r.declaredVersion(); err != nil {
			return err
		}
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			r.revision = s.Value
		case "vcs.time":
			if r.time, err = time.Parse(time.RFC3339, s.Value); err != nil {
				return err
			}
		}
	}
	if r.revision == "" || r.time.IsZero() {
		return errors.New("the go command did not say of which commit the program is")
	}
	return nil
}

// declaredVersion returns the version that the source declares. It reads the Node client's package.json, since the
// agent and the clients share one version.
func (r *release) declaredVersion() (string, error) {
	text, err := os.ReadFile(filepath.Join(r.source, "clients", "node", "package.json"))
	if err != nil {
		return "", err
	}
	var declared struct{ Version string }
	err = json.Unmarshal(text, &declared)
	return declared.Version, err
}

// runCommand runs a program in dir, with env added to its environment. If the program fails, the error includes its
// output.
func runCommand(dir string, env []string, name string, args ...string) error {
	_, err := commandOutput(dir, env, name, args...)
	return err
}

// commandOutput is like [runCommand], and returns the program's standard output without the space around it.
func commandOutput(dir string, env []string, name string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s%s", name, strings.Join(args, " "), err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
