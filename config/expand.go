package config

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

var (
	variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
	variableForm = regexp.MustCompile(`\$(\$|\{[^}]*\}?)`)
)

// expand replaces ${VAR}, ${VAR:-default} and ${VAR:?message} in text, and returns the first error. $$ gives a literal
// dollar sign, and any other dollar sign is left as it is. The values of variables are not expanded again.
func expand(text string, lookup func(string) (string, bool)) (string, error) {
	var first error
	text = variableForm.ReplaceAllStringFunc(text, func(found string) string {
		if found == "$$" {
			return "$"
		}
		s, err := expandVariable(found, lookup)
		first = cmp.Or(first, err)
		return s
	})
	return text, first
}

// expandVariable returns the value of the single ${…} expression in found. As in a shell, the :- and :? forms treat an
// empty variable as unset.
func expandVariable(found string, lookup func(string) (string, bool)) (string, error) {
	inside, closed := strings.CutSuffix(found[len("${"):], "}")
	name, rest, hasForm := strings.Cut(inside, ":")
	switch {
	case !closed:
		return "", errors.New("`${` has no closing `}`: add the `}`, or write `$${` for a plain `${`")
	case !variableName.MatchString(name):
		return "", fmt.Errorf("%q is not a variable's name: write ${VAR}, or $${ for a plain ${", shorten(inside))
	case strings.Contains(rest, "${"):
		return "", fmt.Errorf("${%s:…} contains another variable: variables cannot be nested", name)
	}
	val, set := lookup(name)
	fallback, hasDefault := strings.CutPrefix(rest, "-")
	message, hasMessage := strings.CutPrefix(rest, "?")
	switch {
	case hasForm && !hasDefault && !hasMessage:
		return "", fmt.Errorf("${%s} is not a known form: write ${%s}, ${%s:-default} or ${%s:?message}", shorten(inside), name, name, name)
	case val != "" || set && !hasForm:
		return val, nil
	case hasDefault:
		return strings.ReplaceAll(fallback, "$$", "$"), nil
	case hasMessage:
		return "", fmt.Errorf("the variable %s is empty or not set: %s", name, cmp.Or(message, "set it"))
	}
	return "", fmt.Errorf("the variable %s is not set: set it, or write ${%s:-default}", name, name)
}
