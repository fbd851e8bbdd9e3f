package testbinary

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const scriptRunner = `package testbinary

import (
	"os/exec"
	"testing"
)

func TestScripts(t *testing.T) {
	if err := Adopt(exec.Command("sh", "-ec", "for f in ../scripts/deep/*; do sh $f; done")).Run(); err != nil {
		t.Fatal(err)
	}
}
`

// A copy of this package, in a module of its own, runs scripts that only the shell reads.
func TestGoTestNoticesAChangedScript(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	module := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		path := filepath.Join(module, name)
		os.MkdirAll(filepath.Dir(path), 0o700)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", "module example.com/m\n\ngo 1.26\n")
	write("p/scripts_test.go", scriptRunner)
	for _, name := range []string{"guard.go", "inputs.go"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		write("p/"+name, string(text))
	}
	for _, step := range []struct{ file, text, want string }{
		{"scripts/deep/a", "true", `^ok.*\ds\n`},
		{".git/index", "changed", `\(cached\)`},
		{"scripts/deep/a", "false", `FAIL: TestScripts`},
		{"scripts/deep/a", "exit 0", `^ok.*\ds\n`},
		{"scripts/deep/added", "false", `FAIL: TestScripts`},
	} {
		write(step.file, step.text)
		cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "./p")
		cmd.Dir = module
		cmd.Env = append(cmd.Environ(), "GOFLAGS=-ldflags=-w")
		if out, _ := cmd.CombinedOutput(); !regexp.MustCompile(step.want).Match(out) {
			t.Fatalf("with %q in %s, go test printed %q, want %s", step.text, step.file, out, step.want)
		}
	}
}

func TestPackagesThatRunProgramsDependOnTheModule(t *testing.T) {
	t.Parallel()
	depends := map[string]bool{
		"cmd/internal/worker":                   true, // It runs only its own test binary.
		"internal/base/durable":                 true, // It runs only its own test binary.
		"internal/testkit/running":              true, // It runs only its own test binary.
		"internal/broker/testdata/shared_syncs": true, // It runs only its own test binary.
		"examples/workers":                      true, // It reads the script that it runs.
		"internal/testkit/testbinary":           true,
	}
	runs := map[string]bool{}
	dependency := regexp.MustCompile(`testbinary\.(Adopt|Start|Agent|DependOnModule)\(|harness\.(Parallel|Start)\(`)
	for _, top := range sources {
		if filepath.Base(top) == "deploy" { // The go command cannot track other modules, so they run with -count=1.
			continue
		}
		err := filepath.WalkDir(top, func(path string, entry os.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, "_test.go") {
				return skipGenerated(path, entry, err)
			}
			text, err := os.ReadFile(path)
			pkg, _ := filepath.Rel(filepath.Dir(top), filepath.Dir(path))
			if strings.Contains(string(text), "exec.Command") {
				runs[pkg] = true
			}
			depends[pkg] = depends[pkg] || dependency.Match(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if !runs["clients/python"] {
		t.Fatalf("the search has missed clients/python: %v", runs)
	}
	for pkg := range runs {
		if !depends[pkg] {
			t.Errorf("go test would cache the results of %s although its programs change: start them with testbinary.Adopt", pkg)
		}
	}
}
