package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var chartVersions = regexp.MustCompile(`(?m)^(version|appVersion): .*$`)

// chart packs the Helm chart, and sets its version and appVersion to the release's version.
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
	files = append(files, entry{name: "fairlead/LICENSE", path: filepath.Join(r.source, "LICENSE"), mode: 0o644})
	return writeTarGz(r.file("fairlead-%s.tgz", r.version), r.time, files)
}

// listFiles returns an archive entry for each file under folder, in lexical order, with prefix added to each name. A
// symbolic link is archived as the file that it points to.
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
