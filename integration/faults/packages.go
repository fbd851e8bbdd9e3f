package main

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
)

const module = "github.com/fairlead/fairlead"

var testDeclaration = regexp.MustCompile(`(?m)^func (Test\w+)\(t \*testing\.T\)`)

// testsByPackage groups the tests of a row by the import path of their package. It searches the row's own package if the row names one,
// and otherwise all integration suites. It returns an error unless each test is declared exactly once there.
func testsByPackage(r row) (map[string][]string, error) {
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	if err != nil {
		return nil, fmt.Errorf("faults: run this inside the module %s: %w", module, err)
	}
	pattern := "integration/*"
	if r.pkg != "" {
		pattern = r.pkg
	}
	declared, err := declaredTests(os.DirFS(strings.TrimSpace(string(out))), pattern)
	if err != nil {
		return nil, fmt.Errorf("faults: %w", err)
	}
	tests := map[string][]string{}
	for _, name := range r.tests {
		dirs := declared[name]
		if len(dirs) != 1 {
			return nil, fmt.Errorf("faults: %s is declared in %d packages of %s, want one", name, len(dirs), pattern)
		}
		pkg := path.Join(module, dirs[0])
		tests[pkg] = append(tests[pkg], name)
	}
	return tests, nil
}

// declaredTests maps the name of each test in the folders that match pattern to the folders that declare it.
func declaredTests(root fs.FS, pattern string) (map[string][]string, error) {
	files, err := fs.Glob(root, path.Join(pattern, "*_test.go"))
	if err != nil {
		return nil, err
	}
	declared := map[string][]string{}
	for _, file := range files {
		text, err := fs.ReadFile(root, file)
		if err != nil {
			return nil, err
		}
		for _, m := range testDeclaration.FindAllStringSubmatch(string(text), -1) {
			declared[m[1]] = append(declared[m[1]], path.Dir(file))
		}
	}
	return declared, nil
}
