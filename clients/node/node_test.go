//go:build long

// Package node has the tests of the Node client run with those of Go.
package node

import (
	"os"
	"os/exec"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// longFiles lists the tests that the quick run omits, because they start processes and wait between signals.
var longFiles = []string{"test/process.test.mjs"}

func TestNode(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip(err)
	}
	cmd := testbinary.Adopt(exec.CommandContext(t.Context(), "node", "--test", "--test-timeout=60000"))
	cmd.Args = append(cmd.Args, longtest.Size("--test-concurrency=4", "--test-concurrency=2")) // The tests wait half of the time.
	cmd.Args = append(cmd.Args, longtest.Files(t, "test/*.test.*js", longFiles...)...)
	cmd.Env = append(os.Environ(), testbinary.NoExtraCertificates)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestJest(t *testing.T) {
	longtest.Only(t)
	const jest = "node_modules/.bin/jest"
	if _, err := os.Stat(jest); err != nil && os.Getenv("CI") == "" {
		t.Skip("run npm install in clients/node")
	}
	if out, err := testbinary.Adopt(exec.CommandContext(t.Context(), jest, "--roots=jest", "--transform={}", "--testTimeout=60000")).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
