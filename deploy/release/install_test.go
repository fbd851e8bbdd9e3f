package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/layout"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// packed builds the packages, images and chart around placeholder binaries. deploy/check/release runs real ones.
func packed(t *testing.T) *release {
	t.Helper()
	r := &release{
		source: filepath.Join(t.TempDir(), "source"), dist: t.TempDir(), time: time.Unix(1e9, 0),
		platforms: []platform{{"linux", "amd64"}, {"linux", "arm64"}},
	}
	check(t, clone(r.source))
	check(t, os.WriteFile(r.file(noticesName), []byte(placeholderNotices), 0o644))
	var err error
	r.version, err = r.declaredVersion()
	check(t, err)
	for _, p := range r.platforms {
		check(t, os.MkdirAll(filepath.Dir(r.binary(p)), 0o755))
		check(t, os.WriteFile(r.binary(p), []byte(p.arch), 0o755))
	}
	check(t, r.packages())
	check(t, r.images())
	check(t, r.chart())
	return r
}

func TestTheInstallLinesOfTheManual(t *testing.T) {
	r := packed(t)
	t.Run("each names one file", func(t *testing.T) {
		page, err := os.ReadFile("../../docs/deploy.md")
		check(t, err)
		chart, err := os.ReadFile("../../docs/kubernetes.md")
		check(t, err)
		page = append(page, chart...)
		named := regexp.MustCompile("dist/(\\S+\\.(?:deb|rpm|tar|tgz))[ `]").FindAllSubmatch(page, -1)
		if len(named) < 5 {
			t.Errorf("the page names only %q", named)
		}
		for _, name := range named {
			if found, _ := filepath.Glob(r.file("%s", name[1])); len(found) != 1 {
				t.Errorf("%s matches %v", name[1], found)
			}
		}
	})
	t.Run("the OCI archive has one entry", func(t *testing.T) {
		index, err := layout.ImageIndexFromPath(filepath.Join(filepath.Dir(r.source), "oci"))
		check(t, err)
		list, err := index.IndexManifest()
		check(t, err)
		if len(list.Manifests) != 1 || !list.Manifests[0].MediaType.IsIndex() {
			t.Errorf("it lists %+v", list.Manifests)
		}
	})
	t.Run("skopeo copies it", func(t *testing.T) {
		if _, err := exec.LookPath("skopeo"); err != nil {
			t.Skip("skopeo is not installed")
		}
		check(t, runCommand("", nil, "skopeo", "copy", "--all", "oci-archive:"+r.file("fairlead_%s_image_oci.tar", r.version), "dir:"+t.TempDir()))
	})
}

func TestTheInstallLineForGoUnpacksThisPlatform(t *testing.T) {
	platforms, err := choosePlatforms("all")
	check(t, err)
	r := &release{source: filepath.Join(t.TempDir(), "source"), dist: t.TempDir(), version: "1.0.0", time: time.Unix(1e9, 0), platforms: platforms}
	check(t, clone(r.source))
	check(t, os.WriteFile(r.file(noticesName), []byte(placeholderNotices), 0o644))
	for _, p := range platforms {
		check(t, os.MkdirAll(filepath.Dir(r.binary(p)), 0o755))
		check(t, os.WriteFile(r.binary(p), []byte(p.os+"/"+p.arch), 0o755))
	}
	check(t, r.archives())

	page, err := os.ReadFile("../../docs/install.md")
	check(t, err)
	line := regexp.MustCompile("(?m)^\\| Go \\| `([^`]*)`").FindSubmatch(page)
	if line == nil {
		t.Fatal("the page has no row for Go")
	}
	app := t.TempDir()
	check(t, runCommand(app, []string{"DIST=" + r.dist}, "sh", "-c", string(line[1])))
	got, err := os.ReadFile(filepath.Join(app, "fairlead"))
	check(t, err)
	if want := runtime.GOOS + "/" + runtime.GOARCH; string(got) != want {
		t.Errorf("%s unpacks the binary for %s, want %s", line[1], got, want)
	}
}
