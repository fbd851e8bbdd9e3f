package config

import (
	"regexp"
	"sort"
	"strings"

	"gopkg.in/yaml.v3"
)

var (
	// missingSpace matches the path of a key such as "acme:3". YAML parses {acme:3} as one key, because the space after
	// the colon is missing.
	missingSpace = regexp.MustCompile(`:[^ "]+"$`)
	// specialStart captures the first character of a value if that character has a special meaning in YAML.
	specialStart = regexp.MustCompile("(?:^\\s*|[-:,] +|[\\[{])([*@%`>])(?:[^A-Za-z]|$)|: +([@%`])")
	twoColons    = regexp.MustCompile(`: .*:(\s|$)`)
	quotedValue  = regexp.MustCompile(`: +(".*".*"|'.*'.*')`)
	// These patterns match unquoted addresses that YAML misreads. An address such as :9464 is invalid inside {…} and
	// […], and an IPv6 address always looks like a list.
	leadingColon = regexp.MustCompile(`(?:[:,] +|\[):\w`)
	bareIPv6     = regexp.MustCompile(`[ \[]\[[0-9A-Fa-f]*:[0-9A-Fa-f:.]*\]:\d`)
)

// isReportedAtBlockStart reports whether the YAML parser attributes this error to the first line of the enclosing
// block, and not to the faulty line.
func isReportedAtBlockStart(problem string) bool {
	return problem == "did not find expected key" || problem == "did not find expected '-' indicator"
}

// findErrorLine returns the number of the line that causes the YAML error failure. It bisects for the shortest prefix
// of lines that produces the same error.
func findErrorLine(failure error, lines []string) int {
	return sort.Search(len(lines), func(n int) bool {
		dec := yaml.NewDecoder(strings.NewReader(strings.Join(lines[:n], "\n")))
		for {
			if _, err := nextDocument(dec); err != nil {
				return err.Error() == failure.Error()
			}
		}
	})
}

// syntaxHint returns advice to append to a YAML syntax error, based on the parser's message and the faulty line. It
// returns "" if it recognizes no common mistake.
func syntaxHint(problem, line string) string {
	misplacedColon := strings.HasPrefix(problem, "mapping values are not allowed")
	special := specialStart.FindStringSubmatch(line)
	switch {
	case strings.Contains(problem, "incompatible YAML"):
		return ": remove the %YAML line, or write %YAML 1.2"
	case strings.HasPrefix(line, "```"):
		return ": remove the lines of the Markdown code fence"
	case strings.ContainsRune(line, '\u00a0'):
		return typingHint(line)
	case bareIPv6.MatchString(line):
		return ": put an IPv6 address in quotes"
	case leadingColon.MatchString(line) && problem == "did not find expected node content":
		return ": inside {…} and […], put a value that begins with : in quotes"
	case special != nil && !isReportedAtBlockStart(problem):
		return ": put a value that begins with " + special[1] + special[2] + " in quotes"
	case strings.Contains(problem, "escape") || strings.Contains(problem, "hexdecimal"):
		return ": put a value with backslashes in single quotes"
	case misplacedColon && twoColons.MatchString(line):
		return ": put a value that contains a colon in quotes"
	case misplacedColon:
		return ": check the indentation of this line, and check that the previous line has a colon and a space after its key"
	case strings.HasPrefix(problem, "could not find expected ':'"):
		return ": write a colon and a space after each key"
	case isReportedAtBlockStart(problem) && quotedValue.MatchString(line):
		return ": check the indentation, and if a value contains double quotes, put it in single quotes, or the reverse"
	case isReportedAtBlockStart(problem):
		return ": check the indentation of this line"
	}
	return ""
}

// typingHint returns advice for an unknown key that looks like a typing or pasting mistake, such as a missing space
// after a colon. Otherwise it returns "".
func typingHint(key string) string {
	switch {
	case strings.ContainsRune(key, '\u00a0'):
		return ": replace the no-break spaces (U+00A0) with plain ones"
	case strings.ContainsAny(key, ":="):
		return ": write a colon and a space between key and value"
	case key != "" && '0' <= key[0] && key[0] <= '9':
		return ": inside {…} a comma ends the value, so write numbers without commas, and put text that has a comma in quotes"
	}
	return ""
}
