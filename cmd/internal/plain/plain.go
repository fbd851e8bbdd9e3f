// Package plain formats tenant keys, errors and durations for a terminal. It escapes untrusted text, so that the text
// cannot move the cursor, change colours or reverse the writing direction.
package plain

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/fairlead/fairlead/internal/base/safetext"
)

// Text returns s with its unprintable characters escaped as in a Go string. These include newlines, escape sequences
// and invisible right-to-left marks.
func Text(s string) string {
	if utf8.ValidString(s) && strings.IndexFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) < 0 {
		return s
	}
	return safetext.Escape(strings.ReplaceAll(s, `\`, `\\`))
}

// Key returns the display name of a tenant: its key, or "(unkeyed)" for the empty key. A tenant whose key is that same
// text looks no different. Pass the result through [Text] before printing it.
func Key(key string) string {
	if key == "" {
		return "(unkeyed)"
	}
	return key
}

// Seconds formats a duration of s seconds in its two largest units, such as "2h5m". A negative duration is shown as
// "0s".
func Seconds(s float64) string {
	d := time.Duration(s * float64(time.Second))
	switch {
	case d < 0:
		return "0s"
	case d < 10*time.Second:
		return d.Round(100 * time.Millisecond).String()
	case d < time.Hour:
		return d.Round(time.Second).String()
	case d < 48*time.Hour:
		return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
	}
	return fmt.Sprintf("%dd%dh", int(d.Hours())/24, int(d.Hours())%24)
}
