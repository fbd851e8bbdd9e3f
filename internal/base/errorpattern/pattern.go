package errorpattern

import (
	"regexp"
	"slices"
	"strings"
)

// Wildcard replaces each number or id in a pattern. Numbers and ids share one placeholder, because a hexadecimal id can
// consist of digits alone.
const Wildcard = "<*>"

var (
	email = regexp.MustCompile(`[\w.+-]+@[A-Za-z0-9-]+(?:\.[A-Za-z0-9-]+)*\.[A-Za-z]{2,}`)
	// compound matches the ids that consist of several words: a UUID, and a time in the format of ISO 8601.
	compound = regexp.MustCompile(`^(?:[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}|\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[-+]\d\d:?\d\d)?)`)
)

// Of returns line with its numbers and ids replaced by [Wildcard], so that similar errors give the same string.
func Of(line string) string {
	if strings.Contains(line, "@") {
		line = email.ReplaceAllLiteralString(line, Wildcard)
	}
	var pattern strings.Builder
	copied := 0 // the text before this offset is in pattern
	previous, previousEnd := "", 0
	for start := 0; start < len(line); {
		end := start + span(line[start:], isAlphanumeric)
		if end == start {
			start++
			continue
		}
		w := word{text: line[start:end], previous: previous, gap: line[previousEnd:start], rest: line[end:]}
		if from, to := w.variablePart(line[start:]); from < to {
			if between := line[copied : start+from]; copied == 0 || !joinsValues(between) {
				pattern.WriteString(between)
				pattern.WriteString(Wildcard)
			}
			copied = start + to
			end = max(end, copied)
		}
		previous, previousEnd, start = w.text, end, end
	}
	if copied == 0 {
		return line
	}
	return pattern.String() + line[copied:]
}

// joinsValues reports whether text is a separator that joins two adjacent values into a single wildcard, as in 1.5,
// 10.0.0.7:5432 or a list.
func joinsValues(text string) bool {
	return slices.Contains([]string{"", ".", ":", "-", "/", ",", ", "}, text)
}

// word is a run of ASCII letters and digits, with its surroundings.
type word struct {
	text     string
	previous string // the word before it
	gap      string // the text between that word and this one
	rest     string // the line after it
}

// variablePart returns the byte range of tail that holds a number or an id, or an empty range if w is neither. tail is
// the rest of the line, starting at w.
func (w word) variablePart(tail string) (from, to int) {
	const year, uuidHead, mostDigitsInAName = 4, 8, 3
	if n := len(w.text); (n == year || n == uuidHead) && strings.HasPrefix(w.rest, "-") {
		if id := compound.FindString(tail); id != "" {
			return 0, len(id)
		}
	}
	digits, letters := span(w.text, isDigit), span(w.text, isLetter)
	switch {
	case digits == len(w.text) && w.isCode():
		return 0, 0
	case digits == len(w.text), isHexadecimal(w.text), w.isRandom():
		return 0, len(w.text)
	case digits > 0 && digits+span(w.text[digits:], isLetter) == len(w.text): // with a unit, such as 30s
		return 0, digits
	case digits > 0: // such as 1m30s
		return 0, len(w.text)
	case len(w.text)-letters > mostDigitsInAName && letters > 2 && letters+span(w.text[letters:], isDigit) == len(w.text):
		return letters, len(w.text) // such as order12345; E11000 and CS1002 are error codes
	}
	return 0, 0
}

// codeWords are the words after which a short number is a status or an error code.
var codeWords = []string{"http", "status", "statuscode", "code", "errorcode", "errno", "signal", "sqlstate", "ora"}

// isCode reports whether the numeric word w is a status or error code, such as the 404 in "HTTP 404". Codes are kept in
// the pattern.
func (w word) isCode() bool {
	const longestCode, longestGap = 5, 4 // the gap of "code": "42"
	if len(w.text) > longestCode || len(w.rest) > 1 && w.rest[0] == '.' && isDigit(w.rest[1]) {
		return false
	}
	isPrevious := func(name string) bool { return strings.EqualFold(name, w.previous) }
	switch {
	case len(w.gap) <= longestGap && !strings.Contains(w.gap, "/") && slices.ContainsFunc(codeWords, isPrevious): // not in a URL
		return true
	case isPrevious("error") && w.gap == " ": // "Error: 17 rows are invalid" has no code
		return true
	}
	isHTTPError := len(w.text) == 3 && (w.text[0] == '4' || w.text[0] == '5')
	return isHTTPError && len(w.rest) > 2 && w.rest[0] == ' ' && isUpper(w.rest[1]) && isLower(w.rest[2]) // 503 Service Unavailable
}

// isHexadecimal reports whether a word is an address such as 0x7f3a, or a hash of at least the length of git's short ones.
func isHexadecimal(text string) bool {
	const shortestHash = 7
	digits, prefixed := strings.CutPrefix(text, "0x")
	return span(digits, isHexDigit) == len(digits) && (prefixed || len(text) >= shortestHash && span(text, isLetter) < len(text))
}

// isRandom reports whether w looks like a random id. Such a word switches between digits, upper case and lower case
// much more often than a name does: Base64DecodeError has 4 parts, and the shorter NffrFeUfNV2Hib has 6.
func (w word) isRandom() bool {
	const shortest, shortestPrefixed, long = 10, 12, 20
	if len(w.text) < shortest {
		return false
	}
	parts, hasDigit, hasLower := 0, false, false
	for i := range len(w.text) {
		c := w.text[i]
		hasDigit, hasLower = hasDigit || isDigit(c), hasLower || isLower(c)
		if i == 0 || isDigit(c) != isDigit(w.text[i-1]) || isUpper(c) && isLower(w.text[i-1]) {
			parts++
		}
	}
	isDense := parts >= 5 && 3*parts > len(w.text)
	isOneCase := !hasLower || strings.ToLower(w.text) == w.text
	switch {
	case w.gap == "_" && len(w.text) >= shortestPrefixed && parts >= 3 && (hasDigit || 5*parts > len(w.text)): // cus_NffrFeUfNV2Hib
		return true
	case len(w.text) >= long && isOneCase && parts >= 4: // a ULID
		return true
	}
	return hasDigit && isDense
}

// span returns the length of the longest prefix of s whose bytes all satisfy inClass.
func span(s string, inClass func(byte) bool) int {
	n := 0
	for n < len(s) && inClass(s[n]) {
		n++
	}
	return n
}

func isDigit(c byte) bool        { return '0' <= c && c <= '9' }
func isLower(c byte) bool        { return 'a' <= c && c <= 'z' }
func isUpper(c byte) bool        { return 'A' <= c && c <= 'Z' }
func isLetter(c byte) bool       { return isLower(c) || isUpper(c) }
func isAlphanumeric(c byte) bool { return isDigit(c) || isLetter(c) }
func isHexDigit(c byte) bool     { return isDigit(c) || 'a' <= c && c <= 'f' || 'A' <= c && c <= 'F' }
