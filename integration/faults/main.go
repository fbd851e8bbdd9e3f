package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

func main() {
	only := flag.String("only", "", "run the rows whose name contains this `word`")
	seed := flag.Uint64("seed", 1, "what chance begins with")
	soakTime := flag.Duration("soak", 0, "run random faults for this `long` instead of the matrix")
	list := flag.Bool("list", false, "list the rows and do nothing")
	verbose := flag.Bool("v", false, "show what the scenarios log")
	scale := flag.Bool("scale", false, "measure costs under load instead of the matrix")
	sizing := flag.Bool("sizing", false, "measure the sizing table instead of the matrix")
	size := flag.String("size", "both", "for --scale and --sizing: usual, tenth or both")
	flag.Parse()
	rows := selectRows(*only, *soakTime)
	if *scale {
		rows = filterByName(scaleRows, *only)
	}
	if *list {
		for _, r := range rows {
			fmt.Printf("%-16s %s\n", r.name, r.fault)
		}
		return
	}
	if len(rows) == 0 {
		fmt.Fprintf(os.Stderr, "faults: no row has %q in its name; --list shows them\n", *only)
		os.Exit(2)
	}
	var held bool
	var err error
	switch {
	case *sizing:
		held, err = runSizing(*size)
	case *scale:
		held, err = runScale(rows, *size)
	default:
		held, err = run(rows, *seed, *soakTime, *verbose)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	if !held {
		os.Exit(1)
	}
}

// selectRows returns the rows to run, filtered by the value of the --only flag. If soakTime is positive, it selects
// from the soak rows instead of the matrix, and an empty filter selects only the first soak row.
func selectRows(only string, soakTime time.Duration) []row {
	all := matrix
	if soakTime > 0 {
		if all = soakRows; only == "" {
			return all[:1]
		}
	}
	return filterByName(all, only)
}

// filterByName returns the rows whose name contains the given substring.
func filterByName(all []row, only string) []row {
	var rows []row
	for _, r := range all {
		if strings.Contains(r.name, only) {
			rows = append(rows, r)
		}
	}
	return rows
}

// run runs the tests of the rows, prints the table of results, and reports whether all promises held.
func run(rows []row, seed uint64, soakTime time.Duration, verbose bool) (held bool, err error) {
	dir, err := os.MkdirTemp("", "faults")
	if err != nil {
		return false, fmt.Errorf("faults: %w", err)
	}
	log := filepath.Join(dir, "events.jsonl")
	began := time.Now()
	fmt.Printf("seed %d; events go to %s\n", seed, log)
	env := append(os.Environ(), "FAIRLEAD_FAULT_LOG="+log, "FAIRLEAD_SLOW=1", fmt.Sprint("FAIRLEAD_SEED=", seed), "FAIRLEAD_SOAK="+soakTime.String())
	var lines []rowResult
	for _, r := range rows {
		passed, err := runRowTests(r, env, soakTime, os.Stdout, verbose)
		if err != nil {
			return false, err
		}
		events, err := readEventFile(log)
		if err != nil {
			return false, err
		}
		l := evaluateRow(r, passed, events)
		lines = append(lines, l)
		fmt.Printf("%6s  %-16s held %v\n", time.Since(began).Round(time.Second), r.name, l.held)
	}
	fmt.Println()
	return writeTable(os.Stdout, lines), nil
}

// readEventFile reads the event log at the given path. A missing file counts as an empty log.
func readEventFile(log string) ([]event, error) {
	file, err := os.Open(log)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("faults: %w", err)
	}
	defer file.Close()
	return readEvents(file)
}

// runRowTests runs the tests of a row, and returns the set of tests that passed. A skipped test does not count as
// passed.
func runRowTests(r row, env []string, soakTime time.Duration, show io.Writer, verbose bool) (map[string]bool, error) {
	tests, err := testsByPackage(r)
	if err != nil {
		return nil, err
	}
	all := map[string]bool{}
	for _, pkg := range slices.Sorted(maps.Keys(tests)) {
		passed, err := runPackageTests(pkg, tests[pkg], env, soakTime, show, verbose)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, passed)
	}
	return all, nil
}

// runPackageTests runs the named tests of one package, one at a time, and returns the set of tests that passed.
func runPackageTests(pkg string, tests, env []string, soakTime time.Duration, show io.Writer, verbose bool) (map[string]bool, error) {
	cmd := exec.Command("go", "test", "-tags=long", "-json", "-count=1", "-parallel=1", "-timeout", (20*time.Minute + time.Duration(len(tests)-1)*2*time.Minute + 2*soakTime).String(),
		"-run", "^("+strings.Join(tests, "|")+")$", pkg)
	cmd.Env, cmd.Stderr = env, os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("faults: %w", err)
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("faults: go test: %w", err)
	}
	passed := parseTestOutput(out, show, verbose)
	_ = cmd.Wait() // a failed test is simply missing from passed
	return passed, nil
}

// parseTestOutput reads the output of go test -json, and returns the set of tests that passed. It copies the output of
// failed tests to the writer, or the output of all tests if verbose is true.
func parseTestOutput(out io.Reader, show io.Writer, verbose bool) map[string]bool {
	passed := map[string]bool{}
	outputs := map[string]*strings.Builder{}
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var e struct{ Action, Test, Output string }
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			continue
		}
		if outputs[e.Test] == nil {
			outputs[e.Test] = new(strings.Builder)
		}
		switch e.Action {
		case "output":
			outputs[e.Test].WriteString(e.Output)
			if verbose {
				_, _ = io.WriteString(show, e.Output)
			}
		case "pass":
			passed[e.Test] = true
		case "fail":
			if !verbose {
				_, _ = io.WriteString(show, outputs[e.Test].String())
			}
		}
	}
	return passed
}
