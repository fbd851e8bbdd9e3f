package released

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A repair takes luck or one wrong line out of a released test, as today's version of that test does.
type repair struct {
	releases []string
	file     string // in clients/
	from, to string
}

var (
	before040     = []string{"e89be54", "7565c45"}
	only030       = []string{"7565c45"}
	only040       = []string{"faf87287"}
	only060       = []string{"85292a10"}
	before090     = releases[:7]
	only070And080 = releases[5:7]
	from070To130  = releases[5:12]
)

var repairs = []repair{
	// An extension must not be taken for the settlement.
	{before040, "node/test/work.test.mjs", "leaves no request behind', async (t) => {", "leaves no request behind', async (t) => { agent.lease = 3600_000;"},
	// The last events of a program could be missed.
	{before040, "conformance/process_test.go", "found = w.all(kind)\n\t\treturn len(found) >= n || !w.runs()",
		"ended := !w.runs(); found = w.all(kind)\n\t\treturn len(found) >= n || ended"},
	// A publish is repeated after a lost answer.
	{before040, "conformance/faults_test.go", "s.queue, client.Message{Data: []byte(quick)})", `s.queue, client.Message{Data: []byte(quick), ID: "after"})`},
	// An extension must not be heard before the handler has taken its token away.
	{before040, "python/tests/test_worker.py", `
        def handle(message):
            with agent.changed:
                del agent.running[message.token]
`, `
        lost, settle = threading.Event(), agent.settle
        agent.settle = lambda settlement: lost.wait(PATIENCE) and settle(settlement)

        def handle(message):
            with agent.changed:
                del agent.running[message.token]
            lost.set()
`},
	// A stall must not outlast a lease.
	{only030, "conformance/handlers_test.go", `lease: 3s", run: busy`, `lease: 6s", run: busy`},
	{only030, "conformance/handlers_test.go", `"busy_ms":4000`, `"busy_ms":7000`},
	{only030, "conformance/jobs_test.go", "lease: 3s", "lease: 6s"},
	{only030, "conformance/jobs_test.go", `"ms":4000`, `"ms":7000`},
	// The types of 0.4.0 let a literal omit four members of Message, which broke Readonly<Message> and the like for programs of 0.3.0.
	// TypeScript cannot have both, so the literal gets those members and the rest of the file is checked as it was released.
	{only040, "node/test/types.mts", "token: 't', enqueuedAt: new Date(),\n};",
		"token: 't', enqueuedAt: new Date(), maxAttempts: 5, snoozes: 0, cost: 1, json: () => JSON.parse('17'),\n};"},
	// A delay whose time has passed means no wait.
	{releases[1:6], "node/test/work.test.mjs", "wrong of [-1, NaN", "wrong of [-Infinity, NaN"},
	// The limit of delays, sleeps and waits is ten years instead of 365 days.
	{before090, "../client/work_test.go", `"8760h0m0s"`, `"87696h0m0s"`},
	{only070And080, "../client/steps_test.go", "366*24*time.Hour", "3655*24*time.Hour"},
	{only070And080, "conformance/pauses_test.go", `"63072000000"`, `"315792000000"`},
	{only070And080, "node/test/steps.test.mjs", "'366d'", "'3655d'"},
	{only070And080, "python/tests/test_steps.py", `365 days", message.sleep, "a", "366d"`, `ten years", message.sleep, "a", "3655d"`},
	// A pause reports no cost.
	{only060, "node/test/steps.test.mjs", "[[], [], 0, [true]]", "[[], [], undefined, [true]]"},
	// A sleep waits for the steps under way, so a step that waits for the pause would hang. These jobs give way instead.
	{only060, "node/test/steps.test.mjs", "await run((got) => isFirstRun(got) && Promise.all([got.sleep('nap', '1h')",
		"agent.giveWay = true; await run((got) => isFirstRun(got) && Promise.all([steps(got, 'a', 'b')"},
	{only060, "python/tests/test_steps.py", "their_error_wins(self):", "their_error_wins(self):\n        self.agent.give_way = True"},
	{only060, "python/tests/test_steps.py", "message.sleep(\"rest\", 60)\n            finally:",
		"message.snoozes or [message.step(f'{name}{message.attempt}', int) for name in 'ab']\n            finally:"},
	{only060, "python/tests/test_steps.py", "a_pause_cancels(self):", "a_pause_cancels(self):\n        self.agent.give_way, started = True, asyncio.Event()"},
	{only060, "python/tests/test_steps.py", "await cancelled.wait()", "started.set(); await cancelled.wait()"},
	{only060, "python/tests/test_steps.py", `group.create_task(message.sleep("rest", 60))`,
		`await started.wait(); await message.step("a", int); group.create_task(message.step("b", int))`},
	// A lookup without a key finds only a job without a tenant.
	{from070To130, "python/tests/test_pipelines.py", `found = job("docs", id="a")`, `found = job("docs", id="a", key="acme")`},
	{from070To130, "python/tests/test_pipelines.py", `job("docs", id="a").steps`, `job("docs", id="a", key="acme").steps`},
	{from070To130, "python/tests/test_pipelines.py", `review.result(id=name)`, `review.result(id=name, key="acme")`},
}

// mend applies a release's repairs to its tree.
func mend(t *testing.T, tree, release string) {
	t.Helper()
	for _, r := range repairs {
		if !slices.Contains(r.releases, release) {
			continue
		}
		file := filepath.Join(tree, "clients", r.file)
		text, err := os.ReadFile(file)
		if n := strings.Count(string(text), r.from); err != nil || n != 1 {
			t.Fatalf("%s has %q %d times, want once: %v", r.file, r.from, n, err)
		}
		if err := os.WriteFile(file, []byte(strings.Replace(string(text), r.from, r.to, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
