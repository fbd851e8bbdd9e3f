package config

import (
	"regexp"
	"strings"

	"gopkg.in/yaml.v3"
)

// Inside {…} and […], YAML ends an unquoted value at the brace of ${VAR}. So the parser sees stand-ins for the punctuation of variables.
// They are noncharacters, which Unicode reserves for such use, and take one column each, so that problems keep their places.
var (
	toPlaceholders   = strings.NewReplacer("{", "\ufdd0", "}", "\ufdd1", "[", "\ufdd2", "]", "\ufdd3", ",", "\ufdd4", "?", "\ufdd5")
	fromPlaceholders = strings.NewReplacer("\ufdd0", "{", "\ufdd1", "}", "\ufdd2", "[", "\ufdd3", "]", "\ufdd4", ",", "\ufdd5", "?")
	// literalPlaceholder matches one that the file itself has, also as an escape.
	literalPlaceholder = regexp.MustCompile(`(?i)[\x{fdd0}-\x{fdd5}]|\\u(0000)?fdd[0-5]`)
	// plainVariable has no quote and no line end, so it never reaches from one value into the next.
	plainVariable = regexp.MustCompile(`\$\{[^{}"'\r\n]*\}`)
)

// maskVariables makes each variable of a file plain text to YAML. It reports whether the parsed nodes need unmaskVariables.
func maskVariables(text string) (masked string, changed bool) {
	if !strings.Contains(text, "${") || literalPlaceholder.MatchString(text) {
		return text, false
	}
	return plainVariable.ReplaceAllStringFunc(text, toPlaceholders.Replace), true
}

// unmaskVariables restores the variables of a node and of all below it.
func unmaskVariables(n *yaml.Node) {
	n.Value = fromPlaceholders.Replace(n.Value)
	for _, child := range n.Content {
		unmaskVariables(child)
	}
}
