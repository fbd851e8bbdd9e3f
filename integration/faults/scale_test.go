package main

import (
	"strings"
	"testing"
)

func TestAScaleRowNeedsAPassAndAFigure(t *testing.T) {
	const output = "a_test.go:1: figure of TestA: 7 MiB\na_test.go:2: figure of TestAB: 9 MiB\n"
	passed := map[string]bool{"TestA": true}
	for want, o := range map[string]measurement{
		"| 7 MiB |":             {passed: passed, output: output},
		"| **failed**; 7 MiB |": {output: output},
		"| **failed** |":        {passed: passed},
	} {
		var out strings.Builder
		held := writeScaleTable(&out, []row{{tests: []string{"TestA"}}}, []measurement{o})
		if !strings.Contains(out.String(), want) || held == strings.Contains(want, "failed") {
			t.Errorf("held %v, want %q in\n%s", held, want, &out)
		}
	}
}
