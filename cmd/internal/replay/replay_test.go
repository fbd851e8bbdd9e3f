package replay

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/config"
)

// replayAll returns the results for arrival order, turns and time.
func replayAll(t *testing.T, text string, load float64) (results []Result) {
	t.Helper()
	trace, err := Read(strings.NewReader(text), Format{})
	if err != nil {
		t.Fatal(err)
	}
	for _, share := range []config.FairShare{{}, {Enabled: true}, {Enabled: true, By: config.ShareByTime}} {
		r, err := Run(trace, Options{Slots: 16, Load: load, Share: share})
		if err != nil {
			t.Fatal(err)
		}
		results = append(results, r)
	}
	return results
}

func TestOnlyTimeKeepsSlowJobsFromWinning(t *testing.T) {
	r := replayAll(t, "\ufeffTenant, duration,arrival\r\n"+strings.Repeat("slow,1,7\n", 200)+strings.Repeat("quick,0.05,7\n", 3000), 2)
	if r[0].Misplaced < 0.4 || r[1].Misplaced < 0.4 || r[2].Misplaced > 0.06 || r[2].P50 >= r[1].P50 {
		t.Errorf("arrival, turns and time: %+v", r)
	}
}

func TestBadTracesNameTheirFault(t *testing.T) {
	const header = "arrival,tenant,duration\n"
	for text, want := range map[string]string{
		header:                     "no jobs",
		"0,a,1\n1,a,1":             `no column "arrival"`,
		header + "0,a":             "wrong number of fields",
		header + "0,a,1\n1,a,NaN":  `row 3: duration "NaN"`,
		header + "-1,a,1":          `row 2: arrival "-1"`,
		header + "0,a,0":           "the total duration is 0",
		header + "0,a,10000000000": "at most",
	} {
		trace, err := Read(strings.NewReader(text), Format{})
		if err == nil {
			_, err = Run(trace, Options{Slots: 1, Load: 1})
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

// The expected percentages come from an independent simulator of the three rules.
func TestAzureTraces(t *testing.T) {
	dir := os.Getenv("FAIRLEAD_TRACES")
	if dir == "" {
		t.Skip("set FAIRLEAD_TRACES to a folder with the traces that this package's README.md describes")
	}
	for name, want := range map[string][]float64{
		"azure-functions-2019.csv": {54, 45, 23},
		"azure-functions-2021.csv": {55.5, 36, 17},
		"azure-llm-2023.csv":       {10, 16, 1.8},
	} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		for i, r := range replayAll(t, string(text), 0.9) {
			t.Logf("%s: %+v", name, r)
			if math.Abs(100*r.Misplaced-want[i]) > 3 {
				t.Errorf("%s: want %v %% misplaced", name, want[i])
			}
		}
	}
}
