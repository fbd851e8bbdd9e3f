package main

import (
	"path/filepath"
	"regexp"
)

// wheelTags maps each platform to the platform tags of its wheel. A Linux binary is static, so it runs with any C
// library. Go 1.27 needs macOS 13. manylinux2014 is the older name of manylinux_2_17, and both are listed because pip's
// --platform option treats them as different.
var wheelTags = map[platform]string{
	{"linux", "amd64"}:  "manylinux_2_17_x86_64.manylinux2014_x86_64.musllinux_1_1_x86_64",
	{"linux", "arm64"}:  "manylinux_2_17_aarch64.manylinux2014_aarch64.musllinux_1_1_aarch64",
	{"darwin", "amd64"}: "macosx_13_0_x86_64",
	{"darwin", "arm64"}: "macosx_13_0_arm64",
}

// python builds the client's wheel and sdist, and a wheel of fairlead-bin for each platform.
func (r *release) python() error {
	python, err := r.installPythonTools()
	if err != nil {
		return err
	}
	client, version := filepath.Join(r.source, "clients/python"), pythonVersion(r.version)
	for _, file := range []string{"pyproject.toml", "fairlead_client/__init__.py"} {
		if err := setVersion(filepath.Join(client, file), version); err != nil {
			return err
		}
	}
	if err := runCommand(client, r.sourceDateEnv(), python, "-m", "build", "--no-isolation", "--outdir", r.dist); err != nil {
		return err
	}
	for _, p := range r.platforms {
		if err := r.binaryWheel(python, p); err != nil {
			return err
		}
	}
	return nil
}

// installPythonTools creates a virtual environment with the packaging tools, and returns its interpreter.
func (r *release) installPythonTools() (python string, err error) {
	home := filepath.Join(filepath.Dir(r.source), "venv")
	if err := runCommand("", nil, "python3", "-m", "venv", home); err != nil {
		return "", err
	}
	python = filepath.Join(home, "bin/python")
	return python, runCommand(r.source, nil, python, "-m", "pip", "install", "--requirement", "deploy/release/requirements.txt")
}

func (r *release) binaryWheel(python string, p platform) error {
	dir, err := r.stage("python", map[string]platform{"libexec": p})
	if err != nil {
		return err
	}
	version := pythonVersion(r.version)
	if err := setVersion(filepath.Join(dir, "pyproject.toml"), version); err != nil {
		return err
	}
	if err := runCommand(dir, r.sourceDateEnv(), python, "-m", "build", "--no-isolation", "--wheel", "--outdir", r.dist); err != nil {
		return err
	}
	untagged := r.file("fairlead_bin-%s-py3-none-any.whl", version)
	return runCommand(dir, r.sourceDateEnv(), python, "-m", "wheel", "tags", "--remove", "--platform-tag", wheelTags[p], untagged)
}

var (
	commitVersion = regexp.MustCompile(`[-.](?:0\.)?(\d{14})-([0-9a-f]{12})$`)
	preRelease    = regexp.MustCompile(`-(a|b|rc)[a-z]*\.?(\d+)`)
)

// pythonVersion converts a semantic version to PEP 440 format. For example, 0.2.0-rc.1 becomes 0.2.0rc1, and the
// version of an untagged commit becomes a development release.
func pythonVersion(v string) string {
	return preRelease.ReplaceAllString(commitVersion.ReplaceAllString(v, ".dev$1+$2"), "$1$2")
}
