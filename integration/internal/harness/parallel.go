package harness

import (
	"flag"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// These limits hold for all suites of one go test command together. Main sets them.
var (
	testSlots    *semaphore // parallel tests
	clusterSlots *semaphore // clusters: three servers and their load keep a core busy
	buildSlot    *semaphore // builds of the programs that tests run
)

// initLimits creates the limits. By default, twice as many tests run at a time as there are cores, because most tests spend their time
// waiting for leases and delays to end. The -parallel flag overrides that.
func initLimits(privateDir string) {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))) // the name is go test's own
	}
	parallel, _ := strconv.Atoi(flag.Lookup("test.parallel").Value.String()) // it is an int flag

	// go test runs each suite as WORK/bNNN/NAME.test, and removes WORK at the end. A binary that was started otherwise shares nothing.
	dir := filepath.Dir(filepath.Dir(os.Args[0]))
	if !strings.HasPrefix(filepath.Base(dir), "go-build") {
		dir = privateDir
	}
	testSlots = &semaphore{path: filepath.Join(dir, "fairlead-tests"), size: parallel}
	clusterSlots = &semaphore{path: filepath.Join(dir, "fairlead-clusters"), size: runtime.GOMAXPROCS(0)}
	buildSlot = &semaphore{path: filepath.Join(dir, "fairlead-build"), size: 1}
}

// heldSlots maps the name of each running parallel test to the function that releases its slot.
var heldSlots sync.Map

// Parallel calls t.Parallel, and then waits until fewer than -parallel tests are running in all suites together. Use it instead of
// t.Parallel, whose limit holds only within one suite.
func Parallel(t *testing.T) {
	t.Helper()
	if err := testbinary.DependOnModule(); err != nil { // Main builds the programs before the go command records inputs.
		t.Fatal(err)
	}
	// A parent waits for its parallel subtests. If it kept its slot, parents could hold all slots and no subtest would ever start.
	for name := t.Name(); strings.Contains(name, "/"); {
		name = name[:strings.LastIndex(name, "/")]
		if release, ok := heldSlots.Load(name); ok {
			release.(func())()
		}
	}
	t.Parallel()
	heldSlots.Store(t.Name(), testSlots.hold(t))
	t.Cleanup(func() { heldSlots.Delete(t.Name()) })
}
