package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
)

// project is the part of pyproject.toml that its wheel repeats.
type project struct {
	Name           string
	Description    string
	Readme         string
	License        string
	RequiresPython string `toml:"requires-python"`
	Keywords       []string
	Classifiers    []string
	Dependencies   []string
	URLs           map[string]string
}

// python writes the wheel and the sdist itself: a pure package needs no more than a list of its files and its metadata, and the
// usual tools come from a registry that a build without a network does not reach.
func (r *release) python() error {
	source := filepath.Join(r.source, "clients/python")
	text, err := os.ReadFile(filepath.Join(source, "pyproject.toml"))
	if err != nil {
		return err
	}
	var file struct{ Project project }
	if err := toml.Unmarshal(text, &file); err != nil {
		return err
	}
	p, version := file.Project, pythonVersion(r.version)
	about, err := p.metadata(source, version)
	if err != nil {
		return err
	}
	name := strings.ReplaceAll(p.Name, "-", "_")
	module, err := tree(filepath.Join(source, name), name+"/")
	if err != nil {
		return err
	}
	versionLine := regexp.MustCompile(`(?m)^(version|__version__) = .*$`)
	for i, f := range module {
		if f.name == name+"/__init__.py" {
			if f.data, err = os.ReadFile(f.path); err != nil {
				return err
			}
			module[i].path, module[i].data = "", versionLine.ReplaceAll(f.data, fmt.Appendf(nil, "$1 = %q", version))
		}
	}
	wheel := r.file("%s-%s-py3-none-any.whl", name, version)
	if err := writeFile(wheel, func(w io.Writer) error { return r.writeWheel(w, name+"-"+version+".dist-info/", module, about) }); err != nil {
		return err
	}
	text = versionLine.ReplaceAll(text, fmt.Appendf(nil, "$1 = %q", version))
	top := name + "-" + version + "/"
	files := []entry{
		{name: top + "PKG-INFO", data: about, mode: 0o644}, {name: top + "pyproject.toml", data: text, mode: 0o644},
		{name: top + "build_backend.py", path: filepath.Join(source, "build_backend.py"), mode: 0o644},
		{name: top + "LICENSE", path: filepath.Join(r.source, "LICENSE"), mode: 0o644}, {name: top + p.Readme, path: filepath.Join(source, p.Readme), mode: 0o644},
	}
	for _, f := range module {
		f.name = top + f.name
		files = append(files, f)
	}
	return writeTarGz(r.file("%s-%s.tar.gz", name, version), r.time, files)
}

// metadata is PKG-INFO, also called METADATA: https://packaging.python.org/specifications/core-metadata
func (p project) metadata(source, version string) ([]byte, error) {
	readme, err := os.ReadFile(filepath.Join(source, p.Readme))
	if err != nil {
		return nil, err
	}
	var about bytes.Buffer
	line := func(key, value string) {
		if value != "" {
			fmt.Fprintf(&about, "%s: %s\n", key, value)
		}
	}
	line("Metadata-Version", "2.1")
	line("Name", p.Name)
	line("Version", version)
	line("Summary", p.Description)
	line("License", p.License)
	line("Keywords", strings.Join(p.Keywords, ","))
	line("Requires-Python", p.RequiresPython)
	for _, c := range p.Classifiers {
		line("Classifier", c)
	}
	for _, name := range slices.Sorted(maps.Keys(p.URLs)) {
		line("Project-URL", name+", "+p.URLs[name])
	}
	for _, d := range p.Dependencies {
		line("Requires-Dist", d)
	}
	line("Description-Content-Type", "text/markdown")
	about.WriteString("\n")
	about.Write(readme)
	return about.Bytes(), nil
}

// writeWheel follows https://packaging.python.org/specifications/binary-distribution-format
func (r *release) writeWheel(w io.Writer, info string, files []entry, about []byte) error {
	files = append(slices.Clone(files),
		entry{name: info + "METADATA", data: about},
		entry{name: info + "WHEEL", data: []byte("Wheel-Version: 1.0\nGenerator: fairlead\nRoot-Is-Purelib: true\nTag: py3-none-any\n")},
		entry{name: info + "LICENSE", path: filepath.Join(r.source, "LICENSE")})
	var record bytes.Buffer
	archive := zip.NewWriter(w)
	for i := 0; i <= len(files); i++ {
		f := entry{name: info + "RECORD", data: fmt.Appendf(record.Bytes(), "%sRECORD,,\n", info)}
		if i < len(files) {
			f = files[i]
		}
		if f.path != "" {
			data, err := os.ReadFile(f.path)
			if err != nil {
				return err
			}
			f.data = data
		}
		header := &zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: r.time}
		header.SetMode(0o644)
		to, err := archive.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := to.Write(f.data); err != nil {
			return err
		}
		sum := sha256.Sum256(f.data)
		fmt.Fprintf(&record, "%s,sha256=%s,%d\n", f.name, base64.RawURLEncoding.EncodeToString(sum[:]), len(f.data))
	}
	return archive.Close()
}
