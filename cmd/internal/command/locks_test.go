package command

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client/clienttest"
)

func TestBadLockFlagsAreUsageErrors(t *testing.T) {
	s := newShell(t, clienttest.New(t))
	for _, flags := range [][]string{
		{"--lock", ""}, {"--lock", strings.Repeat("x", 257)}, {"--lock", "a", "--lock-limit", "0"}, {"--lock", "a", "--lock-limit", "1000001"},
	} {
		s.mustRun(2, append([]string{"publish", "default", "x"}, flags...)...)
		s.mustRun(2, append([]string{"schedules", "set", "default", "tick", "--every", "1s"}, flags...)...)
	}
	s.mustRun(2, "publish", "default", "--batch", "-", "--lock", "a")
}
