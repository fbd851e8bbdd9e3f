package systemd

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestALongStatusFitsIntoANotification(t *testing.T) {
	for _, start := range []string{"", "x"} {
		line := statusLine(start + strings.Repeat("é", 3000) + "\nSTOPPING=1")
		if len(line) > 4096 || !utf8.ValidString(line) || !strings.HasSuffix(line, "é…") {
			t.Errorf("the line has %d bytes, and ends with %q", len(line), line[len(line)-10:])
		}
	}
}
