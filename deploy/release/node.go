package main

import (
	"os"
	"path/filepath"
	"strings"
)

// node builds the npm packages: the client, fairlead-bin, and a smaller variant of fairlead-bin for each platform.
//
// fairlead-bin holds the binaries of all platforms. The usual design makes them optional dependencies, but npm can omit
// other platforms from a lock file. An app that was locked on a laptop would then have no binary on its server.
func (r *release) node() error {
	// Rename the client's file, because npm's default name is the same as the Helm chart's.
	if err := r.npmPack(filepath.Join(r.source, "clients/node"), "fairlead-node"); err != nil {
		return err
	}
	all := map[string]platform{}
	for _, p := range r.platforms {
		all["libexec/"+p.os+"_"+p.arch] = p
		if err := r.platformPackage(p); err != nil {
			return err
		}
	}
	dir, err := r.stage("node", all)
	if err != nil {
		return err
	}
	return r.npmPack(dir, "fairlead-bin")
}

// platformPackage builds the npm package for a single platform. Its fairlead command is the binary itself, without a
// wrapper.
func (r *release) platformPackage(p platform) error {
	dir, err := r.stage("node", map[string]platform{"libexec": p})
	if err != nil {
		return err
	}
	cpu := strings.Replace(p.arch, "amd64", "x64", 1)
	name := "fairlead-bin-" + p.os + "-" + cpu
	fields := []string{`name="` + name + `"`, `os=["` + p.os + `"]`, `cpu=["` + cpu + `"]`, `bin.fairlead="libexec/fairlead"`}
	if err := npm(dir, append([]string{"pkg", "set", "--json"}, fields...)...); err != nil {
		return err
	}
	return r.npmPack(dir, name)
}

// npmPack packs a folder into dist, as NAME-VERSION.tgz.
func (r *release) npmPack(dir, name string) error {
	if err := npm(dir, "pkg", "set", "version="+r.version); err != nil {
		return err
	}
	into, err := os.MkdirTemp(filepath.Dir(r.source), "npm")
	if err != nil {
		return err
	}
	if err := npm(dir, "pack", "--cache", filepath.Join(into, "cache"), "--pack-destination", into); err != nil {
		return err
	}
	return copyFile(filepath.Join(into, strings.TrimSuffix(name, "-node")+"-"+r.version+".tgz"), r.file("%s-%s.tgz", name, r.version))
}

func npm(dir string, args ...string) error {
	return runCommand(dir, []string{"npm_config_update_notifier=false", "npm_config_offline=true"}, "npm", args...)
}
