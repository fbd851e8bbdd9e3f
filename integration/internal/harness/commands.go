package harness

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// Command runs fairlead with args, waits for it to exit, and returns its output and exit code. If a is not nil, the
// command talks to that agent.
func Command(t *testing.T, a *Agent, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return CommandWithInput(t, a, "", args...)
}

// CommandWithInput is like Command, and passes input to the command's stdin.
func CommandWithInput(t *testing.T, a *Agent, input string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	ctx := t.Context()
	if IsVirtual() {
		ctx = context.Background() // the process runs outside the bubble, and must not touch its channels
	}
	cmd := exec.CommandContext(ctx, Fairlead, args...)
	cmd.Env, cmd.Stdin = Environment(), strings.NewReader(input)
	if a != nil {
		cmd.Env = append(cmd.Env, a.Env()...)
	}
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	var err error
	if IsVirtual() {
		err = virtualCommands.run(a, cmd)
	} else {
		err = testbinary.Adopt(cmd).Run()
	}
	if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) {
		t.Fatalf("fairlead %q: %v", args, err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}
