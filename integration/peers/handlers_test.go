package peers

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

func TestTheArithmeticAndTheTableOfHandlers(t *testing.T) {
	runPythonTests(t, "handlers")
}

func TestHandlersRunInEveryLanguage(t *testing.T) {
	// Listing the folder makes its files inputs of Go's test cache.
	if _, err := os.ReadDir("handlers/workers"); err != nil {
		t.Fatal(err)
	}
	out := runPeers(t, []string{"node", "ruby"}, "handlers", "--jobs", "400", "--sync", "never", "--rows", "(varied|go/idle|callers=8)/servers=1")
	withFigures := regexp.MustCompile("(?m)^\\| `(.*)` \\| Fairlead \\| (?:[1-9][\\d,]* \\|  |" + ` \| \d+\.\d )\|`)
	var got []string
	for _, row := range withFigures.FindAllStringSubmatch(out, -1) {
		got = append(got, row[1])
	}
	want := []string{
		"go/varied/servers=1", "go/idle/servers=1", "go/callers=8/servers=1",
		"python/varied/servers=1", "node/varied/servers=1", "ruby/varied/servers=1", "celery/varied/servers=1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the rows with figures are %q, want %q in\n%s", got, want, out)
	}
}
