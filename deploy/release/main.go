package main

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"
)

func main() {
	dist := flag.String("o", "dist", "the folder to fill")
	only := flag.String("only", "", "build for one platform, for instance linux/amd64, or for all")
	client := flag.String("client", "", "build only the packages for go, python, node or ruby, by default for this machine")
	flag.Parse()
	if err := run(*dist, *only, *client); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// run empties the folder dist, and builds the release into it. See [plan] for only and client.
func run(dist, only, client string) error {
	r, steps, err := plan(only, client)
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
	r.source, r.dist = filepath.Join(work, "source"), dist
	if err := clone(r.source); err != nil {
		return err
	}
	for _, s := range steps {
		began := time.Now()
		if err := s.do(); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		fmt.Fprintf(os.Stderr, "%-10s %4.0f s\n", s.name, time.Since(began).Seconds())
	}
	fmt.Fprintf(os.Stderr, "fairlead %s is in %s\n", r.version, dist)
	return nil
}

// plan chooses the platforms and the steps of a build, and checks that their tools are installed. If client names a
// language, the build has only that language's packages. only names a platform, or "all". It defaults to this machine's
// platform for one language, and to all platforms for a whole release.
func plan(only, client string) (r *release, steps []step, err error) {
	r = new(release)
	steps = []step{{"binaries", r.buildBinaries}, {"notices", r.notices}, {"archives", r.archives}}
	if client == "" {
		steps = append(steps, step{"packages", r.packages}, step{"images", r.images}, step{"chart", r.chart}, step{"SBOM", r.sbom})
	} else if only == "" {
		only = runtime.GOOS + "/" + runtime.GOARCH
	}
	if r.platforms, err = choosePlatforms(only); err != nil {
		return nil, nil, err
	}
	languages, err := r.languageSteps(client)
	if err != nil {
		return nil, nil, err
	}
	return r, append(append(steps, languages...), step{"checksums", r.checksums}), nil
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
