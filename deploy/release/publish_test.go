package main

import (
	"crypto/sha1"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// fakeTool stands for npm, twine, gem, helm and skopeo. It notes each upload in the file UPLOADED, and refuses REFUSED.
const fakeTool = `#!/bin/sh
case "$(basename "$0") $1 $3" in
"skopeo inspect docker:"*) grep -x fairlead-1.0.0.tgz "$UPLOADED" | xargs -r sha256sum; exit ;;
"helm push "*) file=$2 ;;
*" publish "* | *" upload "* | *" push "*) for file; do :; done ;;
*) exit ;;
esac
[ "$(basename "$file")" != "$REFUSED" ] && basename "$file" >>"$UPLOADED"
`

// registries runs the script publish against fake tools, and a server that lists the hashes of what they have uploaded.
type registries struct {
	*release
	t        *testing.T
	packages []string
	tools    string
}

func newRegistries(t *testing.T) *registries {
	t.Helper()
	r := &registries{release: &release{dist: t.TempDir()}, t: t, tools: t.TempDir()}
	for _, tool := range []string{"npm", "twine", "gem", "helm", "skopeo"} {
		check(t, os.WriteFile(filepath.Join(r.tools, tool), []byte(fakeTool), 0o755))
	}
	check(t, os.WriteFile(filepath.Join(r.tools, "uploaded"), nil, 0o644))
	r.packages = strings.Fields(`fairlead-node-1.0.0.tgz fairlead-bin-1.0.0.tgz fairlead-1.0.0.gem fairlead-1.0.0.tgz
		fairlead_client-1.0.0.tar.gz fairlead_client-1.0.0-py3-none-any.whl`)
	for _, p := range []string{"a", "b", "c", "d"} {
		r.packages = append(r.packages, "fairlead-bin-"+p+"-1.0.0.tgz", "fairlead_bin-1.0.0-"+p+".whl", "fairlead-bin-1.0.0-"+p+".gem")
	}
	slices.Sort(r.packages)
	for _, name := range append([]string{"fairlead_1.0.0_image_oci.tar"}, r.packages...) {
		r.pack(name, "git+https://github.com/fairlead/fairlead.git")
	}
	return r
}

func (r *registries) pack(name, repository string) {
	manifest := fmt.Appendf(nil, `{"name": %q, "repository": {"url": %q}}`, name, repository)
	check(r.t, writeTarGz(r.file("%s", name), time.Unix(1e9, 0), []entry{{name: "package/package.json", data: manifest, mode: 0o644}}))
	check(r.t, os.RemoveAll(r.file("SHA256SUMS")))
	check(r.t, r.checksums())
}

func (r *registries) uploaded() []string {
	names, _ := os.ReadFile(filepath.Join(r.tools, "uploaded"))
	return slices.Sorted(strings.FieldsSeq(string(names)))
}

func (r *registries) publish(refused string) error {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if len(r.uploaded()) == 0 {
			w.WriteHeader(http.StatusNotFound)
		}
		for _, name := range r.uploaded() {
			data, _ := os.ReadFile(r.file("%s", name))
			fmt.Fprintf(w, "%x %x\n", sha1.Sum(data), sha256.Sum256(data))
		}
	}))
	defer server.Close()
	return runCommand("", []string{
		"PATH=" + r.tools + ":" + os.Getenv("PATH"), "UPLOADED=" + filepath.Join(r.tools, "uploaded"), "REFUSED=" + refused, "GITHUB_REPOSITORY=",
		"NPM_REGISTRY=" + server.URL, "PYPI_INDEX=" + server.URL, "PYPI_UPLOAD=" + server.URL, "GEM_HOST=" + server.URL, "CONTAINER_REGISTRY=127.0.0.1",
	}, "./publish", r.dist)
}

func TestPublishing(t *testing.T) {
	if _, err := exec.LookPath("jq"); err != nil && os.Getenv("CI") != "true" {
		t.Skip(err)
	}
	t.Run("a second run completes the first", func(t *testing.T) {
		r := newRegistries(t)
		if err := r.publish("fairlead_bin-1.0.0-c.whl"); err == nil || len(r.uploaded()) != 8 {
			t.Fatalf("the first run has uploaded %q, and ended with %v", r.uploaded(), err)
		}
		for range 2 {
			check(t, r.publish(""))
			if !slices.Equal(r.uploaded(), r.packages) {
				t.Fatalf("the uploads are %q, want %q", r.uploaded(), r.packages)
			}
		}
	})
	for want, spoil := range map[string]func(*registries){
		"the repository of fairlead-node-1.0.0.tgz": func(r *registries) { r.pack("fairlead-node-1.0.0.tgz", "") },
		"fairlead-1.0.0.gem: FAILED":                func(r *registries) { check(r.t, os.WriteFile(r.file("fairlead-1.0.0.gem"), nil, 0o644)) },
		"a release has 5 files like":                func(r *registries) { r.pack("fairlead-0.9.0.gem", "") },
	} {
		t.Run("nothing is uploaded after "+want, func(t *testing.T) {
			r := newRegistries(t)
			spoil(r)
			if err := r.publish(""); !strings.Contains(fmt.Sprint(err), want) || len(r.uploaded()) > 0 {
				t.Errorf("it has uploaded %q, and ended with %v", r.uploaded(), err)
			}
		})
	}
}
