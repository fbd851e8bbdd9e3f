package main

import (
	"path/filepath"
	"strings"
)

// gemPlatforms maps each platform to its RubyGems name. The Linux names specify no C library, so those gems install
// with any.
var gemPlatforms = map[platform]string{
	{"linux", "amd64"}:  "x86_64-linux",
	{"linux", "arm64"}:  "aarch64-linux",
	{"darwin", "amd64"}: "x86_64-darwin",
	{"darwin", "arm64"}: "arm64-darwin",
}

// ruby builds the client's gem, and a gem of fairlead-bin for each platform.
func (r *release) ruby() error {
	client, version := filepath.Join(r.source, "clients/ruby"), strings.ReplaceAll(r.version, "-", ".pre.") // as RubyGems writes it
	if err := setVersion(filepath.Join(client, "lib/fairlead/version.rb"), version); err != nil {
		return err
	}
	if err := runCommand(client, r.sourceDateEnv(), "gem", "build", "fairlead.gemspec", "--output", r.file("fairlead-%s.gem", version)); err != nil {
		return err
	}
	for _, p := range r.platforms {
		dir, err := r.stage("ruby", map[string]platform{"libexec": p})
		if err != nil {
			return err
		}
		if err := setVersion(filepath.Join(dir, "fairlead-bin.gemspec"), version); err != nil {
			return err
		}
		file := r.file("fairlead-bin-%s-%s.gem", version, gemPlatforms[p])
		if err := runCommand(dir, append(r.sourceDateEnv(), "GEM_PLATFORM="+gemPlatforms[p]), "gem", "build", "fairlead-bin.gemspec", "--output", file); err != nil {
			return err
		}
	}
	return nil
}
