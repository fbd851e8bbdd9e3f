package scaletest

import (
	"fmt"
	"os"
	"strings"
)

// Variable is the environment variable that selects the size, Usual or Tenth.
const Variable = "FAIRLEAD_SIZE"

// These are the values of the environment variable [Variable].
const (
	Usual = "usual"
	Tenth = "tenth"
)

const marker = "figure of "

// Size returns usual, or a tenth of it (at least 1) if the environment selects [Tenth].
func Size(usual int) int {
	if os.Getenv(Variable) == Tenth {
		return max(usual/10, 1)
	}
	return usual
}

// Test is the part of testing.T that Report uses.
type Test interface {
	Helper()
	Name() string
	Logf(format string, args ...any)
}

// Report logs one line of measurements, marked so that [Figures] can find it in the test output.
func Report(t Test, format string, args ...any) {
	t.Helper()
	root, _, _ := strings.Cut(t.Name(), "/")
	t.Logf("%s%s: %s", marker, root, fmt.Sprintf(format, args...))
}

// Figures returns the lines that the named test and its subtests logged with [Report]. output is the output of go test.
func Figures(output, test string) []string {
	var figures []string
	for line := range strings.Lines(output) {
		if _, figure, ok := strings.Cut(line, marker+test+": "); ok {
			figures = append(figures, strings.TrimSpace(figure))
		}
	}
	return figures
}
