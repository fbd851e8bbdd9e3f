package main

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

func main() {
	dist := flag.String("o", "dist", "the folder to fill")
	only := flag.String("only", "", "build for one platform, for instance linux/amd64")
	flag.Parse()
	if err := run(*dist, *only); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// run empties the folder dist, and builds the release into it. only selects a single platform, unless it is empty.
func run(dist, only string) error {
	platforms, err := choosePlatforms(only)
	if err != nil {
		return err
	}
	if dist, err = filepath.Abs(dist); err != nil {
		return err
	}
	if err := os.RemoveAll(dist); err != nil {
		return err
	}
	if err := os.MkdirAll(dist, 0o755); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "fairlead-release")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	r := &release{source: filepath.Join(work, "source"), dist: dist, platforms: platforms}
	if err := clone(r.source); err != nil {
		return err
	}
	steps := []step{{"binaries", r.buildBinaries}, {"packages", r.packages}, {"images", r.images}, {"chart", r.chart}, {"SBOM", r.sbom}, {"languages", r.languagePackages}}
	for _, s := range append(steps, step{"checksums", r.checksums}) {
		began := time.Now()
		if err := s.do(); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		fmt.Fprintf(os.Stderr, "%-10s %4.0f s\n", s.name, time.Since(began).Seconds())
	}
	fmt.Fprintf(os.Stderr, "fairlead %s is in %s\n", r.version, dist)
	return nil
}

type step struct {
	name string
	do   func() error
}

// checksums writes SHA256SUMS, which lists the hash of each release file in the format of sha256sum.
func (r *release) checksums() error {
	files, err := os.ReadDir(r.dist)
	if err != nil {
		return err
	}
	var list []byte
	for _, f := range files {
		data, err := os.ReadFile(filepath.Join(r.dist, f.Name()))
		if err != nil {
			return err
		}
		list = fmt.Appendf(list, "%x  %s\n", sha256.Sum256(data), f.Name())
	}
	return os.WriteFile(r.file("SHA256SUMS"), list, 0o644)
}
