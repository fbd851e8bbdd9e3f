package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var chartVersions = regexp.MustCompile(`(?m)^(version|appVersion): .*$`)

// chart packs the Helm chart, with the version of the program as its own.
func (r *release) chart() error {
	files, err := listFiles(filepath.Join(r.source, "deploy/chart"), "fairlead/")
	if err != nil {
		return err
	}
	for i, f := range files {
		if f.name == "fairlead/Chart.yaml" {
			about, err := os.ReadFile(f.path)
			if err != nil {
				return err
			}
			files[i].path, files[i].data = "", chartVersions.ReplaceAll(about, []byte("$1: "+r.version))
		}
	}
	return writeTarGz(r.file("fairlead-%s.tgz", r.version), r.time, files)
}

// tree lists the files of a folder in the order of their names, each under prefix. What a link points to goes in as a file.
func listFiles(folder, prefix string) (files []entry, err error) {
	err = filepath.WalkDir(folder, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		name := prefix + strings.TrimPrefix(filepath.ToSlash(path), filepath.ToSlash(folder)+"/")
		files = append(files, entry{name: name, path: path, mode: 0o644})
		return nil
	})
	return files, err
}
