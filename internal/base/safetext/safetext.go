// Package safetext prepares messages that repeat what a user has written, so that they can be shown and logged.
//
// # Guarantees
//
//   - Escaped text cannot move a terminal's cursor, change its colours, or change the direction of the text that follows.
//   - Escaping and hiding a text twice gives the same result as doing so once.
//
// # Non-guarantees
//
//   - Escaping cannot be reversed, because backslashes stay as they are.
//   - The only secrets that are recognised are those before the @ of a URL.
package safetext

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Escape writes control characters, invisible characters and invalid bytes as Go's escapes, such as \n and \u202e.
func Escape(s string) string { return escape(s, "") }

// EscapeLines is [Escape] for a message of several lines. It keeps line feeds and tabs.
func EscapeLines(s string) string { return escape(s, "\n\t") }

func escape(s, keep string) string {
	var out strings.Builder
	out.Grow(len(s))
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		invalid := r == utf8.RuneError && size == 1
		if !invalid && (unicode.IsPrint(r) || strings.ContainsRune(keep, r)) {
			out.WriteString(s[:size])
		} else {
			out.WriteString(strings.Trim(strconv.Quote(s[:size]), `"`))
		}
		s = s[size:]
	}
	return out.String()
}

// userinfo reaches to the last @ of a word, because people leave / and @ in passwords unescaped. A third slash begins a path.
var userinfo = regexp.MustCompile(`://[^/\s]\S*@`)

// HideUserinfo replaces the user and the password of each URL in s. It hides the user too, because a user without a password is a token.
func HideUserinfo(s string) string { return userinfo.ReplaceAllString(s, "://xxxxx@") }
