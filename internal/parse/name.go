package parse

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Name returns the index of s among names. Case counts only where names differ in nothing else.
func Name(s string, names []string) (int, error) {
	s = strings.TrimSpace(s)
	if i := slices.Index(names, s); i >= 0 {
		return i, nil
	}
	found := -1
	for i, name := range names {
		if !strings.EqualFold(name, s) {
			continue
		}
		if found >= 0 {
			return 0, fmt.Errorf("it can mean %s or %s: match the capitalisation exactly", names[found], name)
		}
		found = i
	}
	if found < 0 {
		return 0, ErrSyntax
	}
	return found, nil
}

// Level reads one of so many priority levels: a name in any case, a number, or
// p2 as in subjects. The error for a number that is no level is ErrRange.
func Level(s string, levels int, names []string) (int, error) {
	if i, err := Name(s, names); !errors.Is(err, ErrSyntax) {
		return i, err
	}
	n, err := Int(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(s)), "p"))
	if err != nil {
		return 0, err
	}
	if n < 0 || n >= int64(levels) {
		return 0, ErrRange
	}
	return int(n), nil
}

// Key reads a JSON value that identifies something, such as a tenant or a job.
// A number counts digit for digit, however long it is. Null and nothing are "".
func Key(raw json.RawMessage) (string, error) {
	if len(raw) == 0 || raw[0] == '-' || '0' <= raw[0] && raw[0] <= '9' {
		return string(raw), nil
	}
	var text string
	if json.Unmarshal(raw, &text) != nil {
		return "", syntaxError("a number or a string")
	}
	return text, nil
}
