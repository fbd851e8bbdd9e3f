package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
)

// languageSteps returns the steps that build the client and fairlead-bin for one language, or for all if client is
// empty. It fails if a language's tool is missing. The Go client is part of the module, and needs no file. A Go app gets
// the binary from the archive or a system package.
func (r *release) languageSteps(client string) ([]step, error) {
	if client == "go" {
		return []step{{"packages", r.packages}}, nil
	}
	var steps []step
	for _, language := range []struct {
		step
		tool string
	}{{step{"python", r.python}, "python3"}, {step{"node", r.node}, "npm"}, {step{"ruby", r.ruby}, "gem"}} {
		if client != "" && client != language.name {
			continue
		}
		if _, err := exec.LookPath(language.tool); err != nil {
			return nil, fmt.Errorf("the %s packages need %s: install it, or choose another language with CLIENT: %w", language.name, language.tool, err)
		}
		steps = append(steps, language.step)
	}
	if len(steps) == 0 {
		return nil, fmt.Errorf("there are no packages for the client %q: choose go, python, node or ruby", client)
	}
	return steps, nil
}

// stage copies a language's fairlead-bin template into a new folder, adds the binaries and their licences, and
// returns the folder's path. binaries maps each subfolder to the platform whose binary goes there.
func (r *release) stage(language string, binaries map[string]platform) (string, error) {
	dir, err := os.MkdirTemp(filepath.Dir(r.source), language)
	if err != nil {
		return "", err
	}
	if err := os.CopyFS(dir, os.DirFS(filepath.Join(r.source, "deploy/bin", language))); err != nil {
		return "", err
	}
	for _, path := range []string{filepath.Join(r.source, "LICENSE"), filepath.Join(r.source, "deploy/bin/README.md"), r.file(noticesName)} {
		if err := copyFile(path, filepath.Join(dir, filepath.Base(path))); err != nil {
			return "", err
		}
	}
	for folder, p := range binaries { // order does not matter: the files are independent
		if err := os.MkdirAll(filepath.Join(dir, folder), 0o755); err != nil {
			return "", err
		}
		if err := os.Link(r.binary(p), filepath.Join(dir, folder, "fairlead")); err != nil {
			return "", err
		}
	}
	return dir, nil
}

var versionLine = regexp.MustCompile(`(?m)^( *(?:version|__version__|VERSION|spec\.version) = )".*$`)

// setVersion rewrites the version assignment in a Python or Ruby package file. It fails if the file has none.
func setVersion(path, version string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if !versionLine.Match(text) {
		return fmt.Errorf("%s declares no version", path)
	}
	return os.WriteFile(path, versionLine.ReplaceAll(text, fmt.Appendf(nil, "${1}%q", version)), 0o644)
}

// sourceDateEnv returns the SOURCE_DATE_EPOCH environment entry, which makes packaging tools use the commit time for
// timestamps.
func (r *release) sourceDateEnv() []string {
	return []string{fmt.Sprint("SOURCE_DATE_EPOCH=", r.time.Unix())}
}

func copyFile(from, to string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, data, 0o644)
}
