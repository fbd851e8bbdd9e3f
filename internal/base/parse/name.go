package parse

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Name returns the index of s in names. It prefers an exact match, and otherwise ignores case. It returns an error if
// there is no match or more than one.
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

// Level parses a priority level, given as one of names in any case, as a number, or as a number after "p", such as p2.
// levels is the number of levels. A number outside that range gives [ErrRange].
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

// Key converts a JSON string or number that identifies a tenant or a job into a string. A number keeps its exact
// digits, however long it is. Null and empty input give "".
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
