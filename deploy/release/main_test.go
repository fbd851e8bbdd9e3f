package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestABuildNeedsOnlyTheToolsOfItsLanguage(t *testing.T) {
	const all = "[{linux amd64} {linux arm64} {darwin amd64} {darwin arm64}]"
	here := fmt.Sprint([]platform{{runtime.GOOS, runtime.GOARCH}})
	for _, c := range []struct{ tools, only, client, want string }{
		{"", "", "go", here + " binaries notices archives packages checksums"},
		{"python3", "", "python", here + " binaries notices archives python checksums"},
		{"npm", "all", "node", all + " binaries notices archives node checksums"},
		{"gem", "darwin/arm64", "ruby", "[{darwin arm64}] binaries notices archives ruby checksums"},
		{"python3 npm gem", "", "", all + " binaries notices archives packages images chart SBOM python node ruby checksums"},
		{"python3", "", "", "the node packages need npm"},
		{"python3", "", "ruby", "the ruby packages need gem"},
		{"python3", "", "perl", `there are no packages for the client "perl"`},
		{"python3", "windows/amd64", "python", `there is no platform "windows/amd64"`},
	} {
		path := t.TempDir()
		for tool := range strings.FieldsSeq(c.tools) {
			check(t, os.WriteFile(filepath.Join(path, tool), nil, 0o755))
		}
		t.Setenv("PATH", path)
		r, steps, err := plan(c.only, c.client)
		got, _, _ := strings.Cut(fmt.Sprint(err), ":")
		if err == nil {
			got = fmt.Sprint(r.platforms)
		}
		for _, s := range steps {
			got += " " + s.name
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestARefusedBuildKeepsTheEarlierOne(t *testing.T) {
	earlier := filepath.Join(t.TempDir(), "SHA256SUMS")
	check(t, os.WriteFile(earlier, nil, 0o644))
	if err := run(filepath.Dir(earlier), "", "perl"); err == nil {
		t.Error("an unknown client was accepted")
	}
	_, err := os.Stat(earlier)
	check(t, err)
}
