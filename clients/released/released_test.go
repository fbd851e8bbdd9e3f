package released

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

var releases = []string{"e89be54", "7565c45", "faf87287", "355ce08d", "85292a10", "9e4a1be9", "340faac2", "a62ddd4f", "bc7e47d0", "af1dab0f", "ebf332f7", "402e2d92"}

// These patterns match the test files in a release's tree.
const (
	pythonFiles = "/clients/python/tests/test_*.py"
	nodeFiles   = "/clients/node/test/*.test.mjs"
)

// A correction is a released test that expects a wrong result.
type correction struct{ release, suite, test, wrong string }

const (
	goResults  = "TestWhatAHandlerReturnsIsWhatBecomesOfItsMessage"
	shortError = "an error is cut at 1 KiB, although the agent keeps 4"
	tenOfFifty = "a worker does not declare its slots, so a concurrency of 50 runs 10 jobs"
	barePanic  = "a panic is stored without its stack"
	freePause  = "a pause reports the cost 0, which refunds the steps that have run"
	earlySleep = "a sleep pauses its job while another branch can go on"
	pastSleep  = "a sleep whose time has passed is an error"
	strictType = "a valid value that changes its form in JSON is refused, which repeats finished work"
)

var corrections = []correction{
	{"e89be54", "go", "TestARevokedHandlerIsTold", "a cancelled job is never settled, so its slot is free while its handler still runs"},
	{"e89be54", "go", goResults + "/long_reason", shortError},
	{"e89be54", "go", goResults + "/panic", barePanic},
	{"e89be54", "node", "all that a message can have arrives", "a message lacks maxAttempts and snoozes, so a handler cannot know its last attempt"},
	{"e89be54", "node", "text, bytes and values", "the fake agent stores duplicates of an id, which a real one drops"},
	{"e89be54", "node", "options become headers", "a delay of '5s' is refused"},
	{"e89be54", "node", "what a handler throws says what becomes of the message", "a RetryAfter of '5s' is refused"},
	{"e89be54", "node", "a second SIGTERM ends the process at once", "one stop that arrives twice, as under npm start, kills running jobs"},
	{"7565c45", "go", goResults + "/long_reason", shortError},
	{"7565c45", "go", goResults + "/panic", barePanic},
	{"7565c45", "python", "test_a_job_tells_its_story", shortError},
	{"7565c45", "python", "test_values_as_people_write_them", "a progress of NaN raises, which fails the job"},
	{"7565c45", "node", "a job tells its story", shortError},
	{"7565c45", "node", "what a handler reports is checked", "a cost of 1.5 and a BigInt throw, which fails the job"},
	{"7565c45", "conformance", "TestHandlers/all/whatever_a_handler_throws/node", "a BigInt in its output makes a finished job a dead letter"},
	{"7565c45", "conformance", "TestHandlers/all/a_capsule_that_nobody_wrote", tenOfFifty},
	{"faf87287", "python", "test_only_a_worker_that_declares_its_slots_sends_them", tenOfFifty},
	{"85292a10", "go", "TestAPauseCannotBeSwallowed", freePause},
	{"85292a10", "go", "TestAPauseWaitsForAStepUnderWay", earlySleep},
	{"85292a10", "go", "TestAStepThatAPauseCancelsIsNoFailure", earlySleep},
	{"85292a10", "go", "TestStepsOutsideWork", pastSleep},
	{"85292a10", "python", "test_misuse_fails_or_rejects_the_job_even_if_it_is_swallowed", pastSleep},
	{"85292a10", "python", "test_a_sleep_snoozes_and_is_no_failure", freePause},
	{"85292a10", "python", "test_a_job_gives_way_only_after_progress_and_before_a_new_step", freePause},
	{"85292a10", "python", "test_a_stopping_worker_pauses_before_its_next_new_step", freePause},
	{"85292a10", "node", "a pause in one branch of Promise.all waits for the steps of the others", earlySleep},
	{"85292a10", "node", "a sleep refuses a bad duration before it stores anything, and the value of another step", pastSleep},
	{"a62ddd4f", "python", "test_finished_work_is_stored_and_its_change_is_logged", "a step goes on with a value that was lost or replaced"},
	{"340faac2", "go", "TestAValueThatWouldChangeIsRefused", strictType},
	{"340faac2", "python", "test_a_value_that_would_change_is_refused", strictType},
	{"340faac2", "python", "test_payloads_outputs_and_steps_are_compared", strictType},
	{"340faac2", "node", "a number or a date that would arrive as null is refused", strictType},
}

func TestReleasedSuites(t *testing.T) {
	if testing.Short() {
		t.Skip("runs real programs")
	}
	longtest.Only(t)
	if err := testbinary.DependOnModule(); err != nil {
		t.Fatal(err)
	}
	today, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	seen := todaysTestFiles(t, today)
	for _, release := range longtest.Releases(releases) {
		t.Run(release, func(t *testing.T) {
			tree := checkOut(t, today, release)
			mend(t, tree, release)
			removeRepeats(t, tree+pythonFiles, release, seen)
			removeRepeats(t, tree+nodeFiles, release, seen)
			t.Parallel()
			suites := map[string]func(*suite){"python": python, "node": node, "types": types, "go": goClient, "conformance": conformance}
			if _, err := os.Stat(tree + "/clients/ruby"); err == nil {
				suites["ruby"] = ruby
			}
			for name, run := range suites {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					s := &suite{T: t, today: today, tree: tree}
					for _, c := range corrections {
						if c.release == release && c.suite == name {
							s.excluded = append(s.excluded, c.test)
							t.Logf("%s expects that %s", c.test, c.wrong)
						}
					}
					run(s)
				})
			}
		})
	}
}

func TestMain(m *testing.M) {
	flag.Parse()
	_ = flag.Set("test.parallel", "4") // the suites wait most of the time
	os.Exit(m.Run())
}

// unavailable skips a test that lacks something. CI must have everything, so there it fails.
func unavailable(t *testing.T, why any) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatal(why)
	}
	t.Skip(why)
}

// checkOut returns a folder with a release's tests, and today's Python, Node and Ruby clients in the place of its own.
func checkOut(t *testing.T, today, release string) string {
	t.Helper()
	if exec.Command("git", "cat-file", "-e", release+"^{commit}").Run() != nil {
		unavailable(t, "commit "+release+" is not in this checkout")
	}
	tree, err := os.MkdirTemp("", "fl") // tracebacks have this path, and a test looks in them for "lease"
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(tree) })
	const script = `git -C "$1" archive "$2" client clients | tar -xf -
for part in python/fairlead_client node/lib node/index.js node/index.d.ts node/testing.js node/testing.d.ts node/package.json ruby/lib ruby/exe; do
	test -d "clients/${part%%/*}" || continue
	rm -r "clients/$part"
	cp -Rp "$1/clients/$part" "clients/$part" # with other times, Python would ignore the bytecode
done
ln -s "$1/clients/node/node_modules" clients/node/node_modules`
	cmd := exec.Command("sh", "-ec", script, "sh", today, release)
	cmd.Dir = tree
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return tree
}

// A suite is the tests of one release in one language.
type suite struct {
	*testing.T
	today, tree string
	excluded    []string
	env         []string // NAME=value, beside the test's own
}

func (s *suite) run(dir, program string, args ...string) (string, error) {
	s.Helper()
	cmd := exec.CommandContext(s.Context(), program, args...)
	if cmd.Err != nil {
		unavailable(s.T, cmd.Err)
	}
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "PYTHONPATH=.", "PYTHONDONTWRITEBYTECODE=1", "LONG_TESTS=", testbinary.NoExtraCertificates, testbinary.AllowUnsynced)
	cmd.Env = append(cmd.Env, s.env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// python checks that exactly the excluded tests fail: unittest cannot leave any out.
func python(s *suite) {
	out, _ := s.run(s.tree+"/clients/python", "python3", "-X", "dev", "-m", "unittest", "discover", "-s", "tests")
	failed := map[string]bool{}
	for _, match := range regexp.MustCompile(`(?m)^(?:FAIL|ERROR): (\S+)`).FindAllStringSubmatch(out, -1) {
		failed[match[1]] = true
	}
	got, want := slices.Sorted(maps.Keys(failed)), slices.Sorted(slices.Values(s.excluded))
	if !s.ranAll(pythonFiles, `def test_`, `(?m)^Ran (\d+) test`, out) || !slices.Equal(got, want) {
		s.Errorf("failed: %q; excluded: %q\n%s", got, want, out)
	}
}

// node marks the excluded tests in their files: the options of the test runner for that differ between its versions.
func node(s *suite) {
	files, _ := filepath.Glob(s.tree + nodeFiles)
	for _, file := range files {
		for _, test := range s.excluded {
			s.rewrite(file, "test('"+test+"'", "test.skip('"+test+"'")
		}
	}
	s.env = []string{"LONG_TESTS=1"} // so that only the excluded tests are skipped
	out, err := s.run(s.tree+"/clients/node", "node", append([]string{"--test", "--test-timeout=120000", "--test-reporter=tap"}, files...)...)
	if err != nil || !s.ranAll(nodeFiles, `(?m)^test[(.]`, `(?m)^# tests (\d+)`, out) || !strings.Contains(out, fmt.Sprintln("# skipped", len(s.excluded))) {
		s.Errorf("%v\n%s", err, out)
	}
}

// ranAll reports whether a runner's summary counts at least as many tests as the files declare.
func (s *suite) ranAll(pattern, declaration, summary, out string) bool {
	files, _ := filepath.Glob(s.tree + pattern)
	declared, ran := 0, 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			s.Fatal(err)
		}
		declared += len(regexp.MustCompile(declaration).FindAll(text, -1))
	}
	if match := regexp.MustCompile(summary).FindStringSubmatch(out); match != nil {
		ran, _ = strconv.Atoi(match[1])
	}
	s.Logf("%d tests are declared, and %d have run", declared, ran)
	return declared > 0 && ran >= declared
}

func (s *suite) rewrite(file, from, to string) {
	s.Helper()
	text, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, bytes.ReplaceAll(text, []byte(from), []byte(to)), 0o600)
	}
	if err != nil {
		s.Fatal(err)
	}
}

func types(s *suite) {
	tsc := s.today + "/clients/node/node_modules/.bin/tsc"
	if _, err := os.Stat(tsc); err != nil {
		unavailable(s.T, "run npm install in clients/node")
	}
	if out, err := s.run(s.tree+"/clients/node", tsc, "--noEmit", "--strict", "--skipLibCheck", "--target", "es2022", "--module", "node16", "test/types.mts"); err != nil {
		s.Errorf("%v\n%s", err, out)
	}
}

// ruby runs the quick tests of the gem, which need the real agent.
func ruby(s *suite) {
	agent := testbinary.Agent(s.T)
	s.env = []string{"FAIRLEAD_BINARY=" + agent}
	out, err := s.run(s.tree+"/clients/ruby", "ruby", "test/client_test.rb", "--exclude", "/^("+strings.Join(s.excluded, "|")+")$/")
	if err != nil || !regexp.MustCompile(`(?m)^[1-9]\d+ runs`).MatchString(out) {
		s.Errorf("%v\n%s", err, out)
	}
}

func goClient(s *suite) { s.goTest("client") }

func conformance(s *suite) { s.goTest("clients/conformance") }

// goTest tests today's package with the release's test files in the place of its own.
func (s *suite) goTest(pkg string) {
	overlay := map[string]string{}
	own, _ := filepath.Glob(filepath.Join(s.today, pkg, "*_test.go"))
	for _, file := range own {
		overlay[file] = ""
	}
	theirs, _ := filepath.Glob(filepath.Join(s.tree, pkg, "*_test.go"))
	for _, file := range theirs {
		overlay[filepath.Join(s.today, pkg, filepath.Base(file))] = file
		for _, language := range []string{"python", "node", "ruby"} { // the release's conformance programs, too
			s.rewrite(file, `"../`+language+"/", `"`+s.tree+"/clients/"+language+"/")
		}
	}
	text, _ := json.Marshal(map[string]any{"Replace": overlay})
	file := filepath.Join(s.TempDir(), "overlay.json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		s.Fatal(err)
	}
	skip := []string{"^$"}
	for _, test := range s.excluded {
		skip = append(skip, "^"+strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^")+"$")
	}
	out, err := s.run(s.today, "go", "test", "-tags=long", "-vet=off", "-count=1", "-overlay", file, "-skip", strings.Join(skip, "|"), "./"+pkg)
	if err != nil || strings.Contains(out, "no test") {
		s.Errorf("%v\n%s", err, out)
	}
}
