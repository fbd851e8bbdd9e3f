package config

import (
	"regexp"
	"strings"

	"gopkg.in/yaml.v3"
)

// Inside {…} and […], YAML ends an unquoted value at the brace of ${VAR}. The punctuation of variables is therefore
// replaced with placeholders before parsing. The placeholders are Unicode noncharacters, which are reserved for such
// use. Each takes one column, so error positions stay correct.
var (
	toPlaceholders   = strings.NewReplacer("{", "\ufdd0", "}", "\ufdd1", "[", "\ufdd2", "]", "\ufdd3", ",", "\ufdd4", "?", "\ufdd5")
	fromPlaceholders = strings.NewReplacer("\ufdd0", "{", "\ufdd1", "}", "\ufdd2", "[", "\ufdd3", "]", "\ufdd4", ",", "\ufdd5", "?")
	// literalPlaceholder matches a placeholder character that the file already contains, directly or as an escape
	// sequence.
	literalPlaceholder = regexp.MustCompile(`(?i)[\x{fdd0}-\x{fdd5}]|\\u(0000)?fdd[0-5]`)
	// plainVariable matches a ${…} without quotes or line breaks, so a match never spans two values.
	plainVariable = regexp.MustCompile(`\$\{[^{}"'\r\n]*\}`)
)

// maskVariables replaces the punctuation of each ${…} in text with placeholders, so that YAML parses the variable as
// plain text. If changed is true, the caller must call unmaskVariables on the parsed nodes.
func maskVariables(text string) (masked string, changed bool) {
	if !strings.Contains(text, "${") || literalPlaceholder.MatchString(text) {
		return text, false
	}
	return plainVariable.ReplaceAllStringFunc(text, toPlaceholders.Replace), true
}

// unmaskVariables undoes maskVariables in the values of n and all its descendants.
func unmaskVariables(n *yaml.Node) {
	n.Value = fromPlaceholders.Replace(n.Value)
	for _, child := range n.Content {
		unmaskVariables(child)
	}
}
