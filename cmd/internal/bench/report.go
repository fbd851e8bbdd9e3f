package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"slices"
	"strings"
)

// Report holds the results of every round of a benchmark run.
type Report struct {
	Disk
	Results  []Result `json:"results"`
	Compared []Change `json:"compared,omitempty"`
}

// Change compares the median of one metric of one case between an earlier run and the current run.
type Change struct {
	Name    string  `json:"name"`
	Unit    string  `json:"unit"`
	Then    float64 `json:"then"`
	Now     float64 `json:"now"`
	Verdict string  `json:"verdict"`
}

// ParseReport parses a report that "fairlead bench --json" wrote. It fails if the report has no results.
func ParseReport(data []byte) (r Report, err error) {
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("not a report of bench --json: %w", err)
	}
	if len(r.Results) == 0 {
		return r, errors.New(`the file has no "results" field: measure again with --json, or compare binaries with --baseline`)
	}
	return r, nil
}

// CheckComparable returns an error if r and earlier were measured with different disk sync settings.
func (r Report) CheckComparable(earlier Report) error {
	switch {
	case earlier.SyncTime > 0 && r.SyncTime != earlier.SyncTime:
		return fmt.Errorf("the earlier run used --sync-time %s; use the same", earlier.SyncTime)
	case r.SyncTime > 0 && earlier.SyncTime == 0:
		return errors.New("the earlier run did not use --sync-time; leave it out")
	case earlier.Sync && !r.Sync:
		return errors.New("the earlier run used --sync, but this run does not; add --sync")
	case r.Sync && !earlier.Sync:
		return errors.New("the earlier run did not use --sync; leave out --sync")
	}
	return nil
}

// firstRounds returns the first result of each case, in the order in which the cases ran.
func (r Report) firstRounds() []Result {
	var all []Result
	for _, result := range r.Results {
		if !slices.ContainsFunc(all, func(other Result) bool { return other.Name == result.Name }) {
			all = append(all, result)
		}
	}
	return all
}

// sortedValues returns the values with the given unit from all rounds of the named case, in ascending order.
func (r Report) sortedValues(name, unit string) []float64 {
	var all []float64
	for _, result := range r.Results {
		for _, v := range result.Values {
			if result.Name == name && v.Unit == unit {
				all = append(all, v.Amount)
			}
		}
	}
	slices.Sort(all)
	return all
}

func median(sorted []float64) float64 {
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// Compare returns a [Change] for each metric that both r and earlier measured, except ns/op, which is the inverse of
// the rate. A change counts as better or worse only if the two runs' ranges of values do not overlap.
func (r Report) Compare(earlier Report) []Change {
	var all []Change
	for _, c := range r.firstRounds() {
		for _, v := range c.Values {
			then, now := earlier.sortedValues(c.Name, v.Unit), r.sortedValues(c.Name, v.Unit)
			if len(then) > 0 && v.Unit != "ns/op" {
				all = append(all, Change{c.Name, v.Unit, median(then), median(now), verdict(then, now, v.Unit)})
			}
		}
	}
	return all
}

// verdict classifies the change between two sorted lists of measurements as better, worse or within noise. Lower is
// better for times and their ratios. It returns "too few rounds" if either list has only one measurement.
func verdict(then, now []float64, unit string) string {
	rose, fell := now[0] > slices.Max(then), slices.Max(now) < then[0]
	switch {
	case min(len(then), len(now)) < 2:
		return "too few rounds"
	case !rose && !fell:
		return "within noise"
	case fell == (strings.HasSuffix(unit, "-ns") || strings.HasPrefix(unit, timeRatio)):
		return "better"
	default:
		return "worse"
	}
}

// Markdown returns a Markdown table with the median results of each case.
func (r Report) Markdown() string {
	var out strings.Builder
	if r.Sync {
		out.WriteString(r.note() + "\n\n")
	}
	out.WriteString("| case | median | ratios |\n| --- | --- | --- |\n")
	for _, c := range r.firstRounds() {
		var figures, ratios []string
		for _, v := range c.Values {
			all := r.sortedValues(c.Name, v.Unit)
			switch {
			case v.Unit == "msg/s":
				figures = append(figures, fmt.Sprintf("%.0f jobs/s (%.0f to %.0f)", median(all), all[0], slices.Max(all)))
			case strings.HasSuffix(v.Unit, "-ns"):
				figures = append(figures, fmt.Sprintf("%s %.2f ms", strings.TrimSuffix(v.Unit, "-ns"), median(all)/1e6))
			case strings.HasPrefix(v.Unit, rateRatio), strings.HasPrefix(v.Unit, timeRatio):
				ratios = append(ratios, fmt.Sprintf("%.2f %s", median(all), v.Unit))
			}
		}
		fmt.Fprintf(&out, "| `%s` | %s | %s |\n", c.Name, strings.Join(figures, ", "), strings.Join(ratios, ", "))
	}
	return out.String()
}

// Changes formats r.Compared, the comparison with an earlier run, as a Markdown table.
func (r Report) Changes() string {
	if len(r.Compared) == 0 {
		return "The two runs have no case in common.\n"
	}
	var out strings.Builder
	out.WriteString("| case | unit | then | now | verdict |\n| --- | --- | ---: | ---: | --- |\n")
	for _, c := range r.Compared {
		fmt.Fprintf(&out, "| `%s` | %s | %.2f | %.2f | %s |\n", c.Name, c.Unit, c.Then, c.Now, c.Verdict)
	}
	return out.String()
}

// SVG returns a bar chart of the medians. Rates and latencies each have their own scale.
func (r Report) SVG() string {
	const width, left, longest, line = 900, 380, 380, 24 // pixels
	var bars strings.Builder
	y := 0
	if r.Sync {
		y += line
		fmt.Fprintf(&bars, `<text x="8" y="%d">%s</text>`, y, r.note())
	}
	for _, unit := range []string{"msg/s", "p50-ns"} {
		var names []string
		var values []float64
		for _, c := range r.firstRounds() {
			if all := r.sortedValues(c.Name, unit); len(all) > 0 {
				names = append(names, c.Name)
				values = append(values, median(all))
			}
		}
		for i, value := range values {
			y += line
			length := longest * value / max(slices.Max(values), 1)
			fmt.Fprintf(&bars, `<text x="8" y="%d">%s</text>`, y, html.EscapeString(names[i]))
			fmt.Fprintf(&bars, `<rect x="%d" y="%d" width="%.0f" height="14" fill="steelblue"/>`, left, y-line/2, length)
			fmt.Fprintf(&bars, `<text x="%.0f" dx="6" y="%d">%.0f %s</text>`, left+length, y, value, unit)
		}
		y += line / 2
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="13">`+
		`<title>fairlead bench</title><rect width="100%%" height="100%%" fill="white"/>%s</svg>`+"\n", width, y, &bars)
}
