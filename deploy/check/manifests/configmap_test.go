package manifests

import (
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/deploy/check/chart"
)

// workers are the values with which the page on deployment begins.
func workers(t *testing.T) string { return chart.OnThePage(t, "values.yaml")[0] }

// agentFile is the agent's file in the ConfigMap.
func agentFile(t *testing.T, values ...string) string {
	t.Helper()
	for _, text := range chart.Render(t, chart.Folder, values...) {
		var object struct {
			Kind     string
			Metadata struct{ Name string }
			Data     map[string]string
		}
		if err := yaml.Unmarshal([]byte(text), &object); err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		if object.Kind == "ConfigMap" && object.Metadata.Name == "orders-fairlead" {
			return object.Data["fairlead.yaml"]
		}
	}
	t.Fatal("there is no ConfigMap orders-fairlead")
	return ""
}

// The agent itself takes the file in the ConfigMap, large numbers included, with what the pod's environment has and nothing else.
func TestTheAgentTakesTheConfigMap(t *testing.T) {
	large := "config: {queues: [{name: orders, limits: {max_messages: 10000000}}], capsules: [{name: orders, queues: [orders]}]}"
	for _, values := range [][]string{{workers(t)}, chart.Everything(t), {large}} {
		valid(t, agentFile(t, values...), "POD_NAME=orders-7f9c")
	}
}
