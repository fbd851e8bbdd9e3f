package command

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/safetext"
	"github.com/fairlead/fairlead/internal/base/shareddisk"
	"github.com/fairlead/fairlead/internal/nats/credentials"
)

// These are the process's exit codes. 69, 73 and 78 are EX_UNAVAILABLE, EX_CANTCREAT and EX_CONFIG in sysexits.h.
const (
	exitFailure     = 1
	exitUsage       = 2
	exitUnavailable = 69
	exitNoRoom      = 73
	exitConfig      = 78
)

// exitError is an error that sets the process's exit code.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

func usageError(err error) error { return &exitError{code: exitUsage, err: err} }

func usagef(format string, args ...any) error { return usageError(fmt.Errorf(format, args...)) }

func unavailableError(err error) error { return &exitError{code: exitUnavailable, err: err} }

// errReported makes a command exit with code 1 without printing an error. Return it when the failure has already been
// printed.
var errReported = errors.New("reported")

// exitCode returns the process's exit code for err, which is 0 for nil.
func exitCode(err error) int {
	var exitErr *exitError
	var invalid *config.Invalid
	var apiErr *api.Error
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exitErr):
		return exitErr.code
	case errors.As(err, &invalid), errors.Is(err, agent.ErrTracing), errors.Is(err, credentials.ErrFile), errors.Is(err, agent.ErrUnsynced):
		return exitConfig
	case errors.Is(err, client.ErrNoAgent), errors.Is(err, client.ErrConnectionLost), errors.Is(err, agent.ErrBroker):
		return exitUnavailable
	case errors.As(err, &apiErr) && apiErr.Code == api.CodeBroker:
		return exitUnavailable
	case errors.Is(err, shareddisk.ErrReserved):
		return exitNoRoom
	}
	return exitFailure
}

// reportError prints err to stderr, unless it is nil or errReported, and returns the exit code. After a usage error, it
// also points to command's help.
func (a *app) reportError(command *cobra.Command, err error) int {
	code := exitCode(err)
	var invalid *config.Invalid
	switch {
	case err == nil || errors.Is(err, errReported):
	case errors.As(err, &invalid):
		a.warnf("bad configuration, %s", countOf(len(invalid.Problems), "problem"))
		for _, p := range invalid.Problems {
			fmt.Fprintln(a.diagnostics(), p) // starts with file:line:column, which editors and terminals turn into a link
		}
	default:
		a.warnf("%s", strings.TrimRight(err.Error(), "\n"))
		if code == exitUsage && command != nil {
			a.warnf("for help: %s --help", command.CommandPath())
		}
	}
	return code
}

// warnf prints a message to stderr with the prefix "fairlead:". Messages can contain user input, so it escapes control
// characters and hides the passwords in URLs.
func (a *app) warnf(format string, args ...any) {
	fmt.Fprintln(a.diagnostics(), "fairlead:", safetext.EscapeLines(safetext.HideUserinfo(fmt.Sprintf(format, args...))))
}

// countOf formats n with noun in the singular or plural: "1 problem", "2 problems".
func countOf(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
