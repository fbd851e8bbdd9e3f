package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// event is one line of the event log that the scenarios write. It records an injected fault, or a verdict on whether a
// promise held.
type event struct {
	Test    string `json:"test"`
	Fault   string `json:"fault"`
	Target  string `json:"target"`
	Promise string `json:"promise"`
	Held    bool   `json:"held"`
	Figures string `json:"figures"`
}

// readEvents parses an event log. A malformed line is an error, because it might have reported a broken promise.
func readEvents(r io.Reader) ([]event, error) {
	var all []event
	for lines := bufio.NewScanner(r); lines.Scan(); {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			return nil, fmt.Errorf("faults: event log: %q: %w", lines.Text(), err)
		}
		all = append(all, e)
	}
	return all, nil
}

// rowResult is the result of one row of the fault matrix, as the table shows it.
type rowResult struct {
	row      row
	injected string
	held     bool
	figures  string
}

// evaluateRow computes a row's result from its test results and the event log. The row holds only if all of its tests
// passed, no promise was broken, and its faults were injected at the expected target.
func evaluateRow(r row, passed map[string]bool, events []event) rowResult {
	l := rowResult{row: r, held: true}
	var figures []string
	for _, test := range r.tests {
		if !passed[test] {
			l.held = false
			figures = append(figures, test+" did not pass")
		}
	}
	counts := map[string]int{}
	targetHit := r.target == ""
	verdicts := 0
	for _, e := range events {
		root, _, _ := strings.Cut(e.Test, "/")
		if !slices.Contains(r.tests, root) {
			continue
		}
		if e.Fault != "" {
			counts[e.Fault]++
			targetHit = targetHit || strings.Contains(e.Target, r.target)
		}
		if e.Promise != "" {
			verdicts++
			if !e.Held {
				l.held = false
				figures = append(figures, e.Promise+": "+e.Figures)
			} else if !slices.ContainsFunc(figures, func(f string) bool { return strings.HasPrefix(f, e.Promise+": ") }) {
				figures = append(figures, e.Promise+": "+e.Figures)
			}
		}
	}
	for _, kind := range r.kinds {
		if counts[kind] == 0 {
			l.held = false
			figures = append(figures, kind+" was not injected")
		}
	}
	if !targetHit {
		l.held = false
		figures = append(figures, "nothing hit "+r.target)
	}
	var injected []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		injected = append(injected, fmt.Sprintf("%d × %s", counts[kind], kind))
	}
	if len(counts) == 0 {
		injected = append(injected, fmt.Sprintf("%d scenarios", len(r.tests)))
	}
	l.injected = strings.Join(injected, ", ")
	l.figures = strings.Join(figures, "; ")
	if l.figures == "" {
		l.figures = fmt.Sprintf("%d of %d scenarios passed", len(r.tests), len(r.tests))
	} else {
		l.figures = fmt.Sprintf("%d verdicts, of them %s", verdicts, l.figures)
	}
	return l
}

// writeTable writes the results as a Markdown table, which is also readable in a terminal. It reports whether all
// promises held.
func writeTable(w io.Writer, lines []rowResult) (held bool) {
	held = true
	fmt.Fprintln(w, "| fault | injected | promise | held |\n| --- | --- | --- | --- |")
	for _, l := range lines {
		word := "yes"
		if !l.held {
			word, held = "**no**", false
		}
		fmt.Fprintf(w, "| %s: %s | %s | %s | %s: %s |\n", l.row.name, l.row.fault, l.injected, l.row.promises, word, l.figures)
	}
	return held
}
