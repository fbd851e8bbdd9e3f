package main

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// Every scenario that a row names exists, and names and rows are there once.
func TestTheMatrixNamesTestsThatExist(t *testing.T) {
	longtest.Only(t)
	seen := map[string]bool{}
	for _, r := range slices.Concat(matrix, soakRows, scaleRows) {
		if seen[r.name] || r.name == "" || r.fault == "" || r.promises == "" || len(r.tests) == 0 {
			t.Errorf("row %+v", r)
		}
		seen[r.name] = true
		if _, err := testsByPackage(r); err != nil {
			t.Errorf("row %s: %v", r.name, err)
		}
	}
}

func TestARowsTestsAreFoundInTheirSuites(t *testing.T) {
	got, err := testsByPackage(row{tests: []string{"TestSoak", sizingTest}})
	want := map[string][]string{module + "/integration/recovery": {"TestSoak"}, module + "/integration/scale": {sizingTest}}
	if err != nil || !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	if _, err := testsByPackage(row{tests: []string{"TestThatDoesNotExist"}}); err == nil {
		t.Error("a test that does not exist was found")
	}
}

// Tests allow for more than is promised when others run beside them, and benchmarks do not run at all. Each of those is in a table,
// which asks for the promise itself, or is run at full size by make year.
func TestTheMatrixAsksForThePromisedTimes(t *testing.T) {
	strict := []string{sizingTest}
	for _, r := range slices.Concat(matrix, scaleRows) {
		strict = append(strict, r.tests...)
	}
	files, err := filepath.Glob("../*/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		for _, test := range regexp.MustCompile(`(?ms)^func (Test\w+)\(.*?^}`).FindAllSubmatch(text, -1) {
			if !regexp.MustCompile(`\b(TimeLimit|WantRoundsWithin|wantBetween|BenchmarkOnly|slowAndQuick)\(`).Match(test[0]) {
				continue
			}
			inMakeYear := filepath.Dir(f) == "../scale" && strings.HasPrefix(string(test[1]), "TestAYear")
			if found++; !inMakeYear && !slices.Contains(strict, string(test[1])) {
				t.Errorf("%s is in no row", test[1])
			}
		}
	}
	if found == 0 {
		t.Error("no test allows for more")
	}
}

// The documentation lists every row, as it is.
func TestTheDocumentationListsAllRows(t *testing.T) {
	text, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range matrix {
		if line := "| `" + r.name + "` | " + r.fault + " | " + r.promises + " |\n"; !strings.Contains(string(text), line) {
			t.Errorf("README.md does not have\n%s", line)
		}
	}
	for _, r := range soakRows {
		if !strings.Contains(string(text), "`"+r.name+"`") {
			t.Errorf("README.md does not have row %s", r.name)
		}
	}
}

// A row is held only when its tests passed, its verdicts are good, and its faults are in the log.
func TestARowIsJudgedByTheLog(t *testing.T) {
	r := row{"r", "f", "S5", []string{"kill -9"}, "agent", []string{"TestA", "TestB"}, ""}
	both := map[string]bool{"TestA": true, "TestB": true}
	kill := event{Test: "TestA/x", Fault: "kill -9", Target: "agent a"}
	good := event{Test: "TestB", Promise: "S5", Held: true, Figures: "10 stored"}
	for _, c := range []struct {
		name   string
		passed map[string]bool
		events []event
		want   bool
		says   string
	}{
		{"all well", both, []event{kill, kill, good}, true, "2 × kill -9"},
		{"a test failed", map[string]bool{"TestA": true}, []event{kill, good}, false, "TestB did not pass"},
		{"nothing was injected", both, []event{good}, false, "kill -9 was not injected"},
		{"injected by another row's test", both, []event{{Test: "TestC", Fault: "kill -9", Target: "agent a"}, good}, false, "not injected"},
		{"it hit something else", both, []event{{Test: "TestA", Fault: "kill -9", Target: "nats-server"}, good}, false, "nothing hit agent"},
		{"a promise was not held", both, []event{kill, {Test: "TestA", Promise: "S5", Figures: "1 lost"}}, false, "1 lost"},
	} {
		l := evaluateRow(r, c.passed, c.events)
		var out bytes.Buffer
		if held := writeTable(&out, []rowResult{l}); held != c.want || !strings.Contains(out.String(), c.says) {
			t.Errorf("%s: held %v, want %v: %s", c.name, held, c.want, out.String())
		}
	}
}

// A test that was skipped has not passed, and an event that cannot be read is an error.
func TestResults(t *testing.T) {
	passed := parseTestOutput(strings.NewReader(`{"Action":"pass","Test":"TestA"}
{"Action":"skip","Test":"TestB"}
{"Action":"output","Test":"TestC","Output":"why\n"}
{"Action":"fail","Test":"TestC"}
not JSON
`), new(bytes.Buffer), false)
	if !passed["TestA"] || passed["TestB"] || passed["TestC"] {
		t.Errorf("passed: %v", passed)
	}
	if _, err := readEvents(strings.NewReader("{\"fault\":\"x\"}\nhalf a li")); err == nil {
		t.Error("half a line was read")
	}
}
