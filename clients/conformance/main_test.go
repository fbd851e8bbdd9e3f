package conformance

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"text/tabwriter"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// A program is a client's conformance program, with one kind of handler.
type program struct {
	name    string
	command []string
	work    string // the verb
}

// What is built once per run.
var (
	fairlead string // the agent
	programs []program
	pool     program // its handlers share no counter, so it is in some cases only
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "goworker" {
		if err := goworker(os.Args[2:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(run(m))
}

func run(m *testing.M) int {
	if err := longtest.CheckTag(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	flag.Parse()
	_ = flag.Set("test.parallel", "8") // the cases wait most of the time, but each starts several programs
	dir, err := os.MkdirTemp("", "fl-bin")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	fairlead = filepath.Join(dir, "fairlead")
	if err := testbinary.Build(testbinary.Fairlead, fairlead); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	self, err := os.Executable()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	python, node := "../python/conformance/worker.py", "../node/conformance/worker.mjs"
	programs = []program{
		{"go", []string{self, "goworker"}, "work"},
		{"python", []string{"python3", python}, "work"},
		{"python-async", []string{"python3", python}, "work-async"},
		{"node", []string{"node", node}, "work"},
		{"ruby", []string{"ruby", "../ruby/conformance/worker.rb"}, "work"},
	}
	pool = program{"python-pool", []string{"python3", python}, "work-pool"}
	code := m.Run()
	results.print()
	return code
}

// missing says what a client needs that is not on this machine.
func (p program) missing() error {
	_, err := exec.LookPath(p.command[0])
	return err
}

// check skips a client whose language is not on this machine. Where it counts, that is a failure.
func (p program) check(t *testing.T) {
	t.Helper()
	if err := p.missing(); err != nil {
		unavailable(t, err)
	}
}

// table is what became of each case of each client.
type table struct {
	mu    sync.Mutex
	cases []string
	cells map[string]string // by case and client
}

var results = table{cells: map[string]string{}}

// note fills in a cell when the test of it ends.
func (r *table) note(t *testing.T, name string, p program) {
	t.Cleanup(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if !slices.Contains(r.cases, name) {
			r.cases = append(r.cases, name)
		}
		cell := "ok"
		switch {
		case t.Failed():
			cell = "FAILED"
		case t.Skipped():
			cell = "skipped"
		}
		r.cells[name+"/"+p.name] = cell
	})
}

func (r *table) print() {
	programs := testCase{pool: true}.programs()
	slices.Sort(r.cases)
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprint(w, "CASE")
	for _, p := range programs {
		fmt.Fprint(w, "\t", p.name)
	}
	fmt.Fprintln(w)
	for _, c := range r.cases {
		fmt.Fprint(w, c)
		for _, p := range programs {
			fmt.Fprint(w, "\t", r.cells[c+"/"+p.name])
		}
		fmt.Fprintln(w)
	}
	_ = w.Flush()
}
