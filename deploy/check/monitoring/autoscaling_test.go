package monitoring

import (
	"strings"
	"testing"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/deploy/check/chart"
)

// scalingQuery returns the query that the chart gives KEDA.
func scalingQuery(t *testing.T, values ...string) string {
	t.Helper()
	var scaled struct {
		Spec struct {
			Triggers []struct{ Metadata struct{ Query string } }
		}
	}
	for _, text := range chart.Render(t, chart.Folder, append(chart.Everything(t), values...)...) {
		if strings.Contains(text, "kind: ScaledObject") {
			if err := yaml.Unmarshal([]byte(text), &scaled); err != nil {
				t.Fatal(err)
			}
		}
	}
	if len(scaled.Spec.Triggers) != 1 {
		t.Fatalf("the triggers are %v", scaled.Spec.Triggers)
	}
	return scaled.Spec.Triggers[0].Metadata.Query
}

// Each job counts once, however many agents report it.
func TestWorkersAreScaledByWhatThereIsToDo(t *testing.T) {
	var series memory
	for name, values := range map[string]string{
		`fairlead_runnable_messages{namespace="shop", queue="orders", priority="0", pod="exporter"}`:    "3 0",
		`fairlead_runnable_messages{namespace="shop", queue="orders", priority="2", pod="exporter"}`:    "40 0",
		`fairlead_in_flight_messages{namespace="shop", queue="orders", priority="0", pod="exporter"}`:   "2 0",
		`fairlead_runnable_messages{namespace="shop", queue="orders", priority="0", pod="worker"}`:      "3 0",
		`fairlead_in_flight_messages{namespace="shop", queue="orders", priority="0", pod="worker"}`:     "2 0",
		`fairlead_runnable_messages{namespace="staging", queue="orders", priority="0", pod="exporter"}`: "500 500",
		`fairlead_runnable_messages{namespace="shop", queue="mails", priority="0", pod="exporter"}`:     "500 500",
	} {
		series.add(t, name, values, time.Minute)
	}
	e := newEvaluation(series, time.Minute)
	for at, want := range map[time.Duration]float64{0: 45, time.Minute: 0} {
		found := e.query(t, scalingQuery(t), at)
		if len(found) != 1 || found[0].F != want {
			t.Errorf("after %v there are %v messages to work on, want %v", at, found, want)
		}
	}
}
