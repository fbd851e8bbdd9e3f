package harness

import (
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/config"
)

// StarterQueue takes the file that any release's init writes, and returns an entry for the list of queues that spells out
// its settings. Tests can then edit each of several entries by itself. The settings under limits and storage have one
// line each, and so has every other section.
func StarterQueue(t testing.TB, file, name string) string {
	t.Helper()
	expanded, err := config.Expand("fairlead.yaml", []byte(file), nil)
	if err != nil {
		t.Fatal(err)
	}
	var parts struct{ Queues []yaml.Node }
	if err := yaml.Unmarshal(expanded, &parts); err != nil || len(parts.Queues) != 1 {
		t.Fatalf("want one queue (%v) in\n%s", err, expanded)
	}
	for setting := range slices.Chunk(parts.Queues[0].Content, 2) {
		switch key, value := setting[0].Value, setting[1]; {
		case key == "name":
			value.Value = name
		case key != "limits" && key != "storage":
			value.Style = yaml.FlowStyle
		}
	}
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	if err := encoder.Encode(parts); err != nil {
		t.Fatal(err)
	}
	return strings.TrimPrefix(text.String(), "queues:\n")
}
