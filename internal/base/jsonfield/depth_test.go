package jsonfield

import (
	"errors"
	"strings"
	"testing"
)

func TestNestingIsCheckedFirst(t *testing.T) {
	nested := func(depth int) string {
		return `{"x":` + strings.Repeat("[", depth-1) + strings.Repeat("]", depth-1) + `,"a":"acme"}`
	}
	for name, c := range map[string]struct {
		text, want string
		err        error
	}{
		"at the limit":            {nested(MaxDepth), "acme", nil},
		"over the limit":          {nested(MaxDepth + 1), "", ErrTooDeep},
		"arrays":                  {" " + strings.Repeat("[", 6_000_000), "", ErrTooDeep},
		"after a byte order mark": {"\ufeff" + strings.Repeat("[", 2*MaxDepth), "", ErrTooDeep},
		"objects":                 {strings.Repeat(`{"a":`, 1_000_000), "", ErrTooDeep},
		"in a string":             {`{"x":"\"` + strings.Repeat("[", 2*MaxDepth) + `","a":"acme"}`, "acme", nil},
		"side by side":            {`{"x":[` + strings.Repeat("[],", 2*MaxDepth) + `0],"a":"acme"}`, "acme", nil},
		"not JSON":                {"text " + strings.Repeat("[", 6_000_000), "", nil},
	} {
		if got, err := Find([]byte(c.text), "a", 128); got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: %q, %v; want %q, %v", name, got, err, c.want, c.err)
		}
	}
}
