//go:build !unchanged_chart

package manifests

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"
)

// customResource checks an object of the Prometheus operator or of KEDA as they do; nil: it is neither.
func customResource(t *testing.T, text string) runtime.Object {
	t.Helper()
	var o unstructured.Unstructured
	if err := yaml.Unmarshal([]byte(text), &o.Object); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	var typed any
	switch o.GetKind() {
	case "PodMonitor":
		typed = new(monitoring.PodMonitor)
	case "PrometheusRule":
		typed = new(monitoring.PrometheusRule)
	case "ScaledObject":
		if err := checkScaledObject(t, o.Object); err != nil {
			t.Error(err)
		}
		return &o
	default:
		return nil
	}
	if err := yaml.UnmarshalStrict([]byte(text), typed); err != nil {
		t.Errorf("%s: %v", o.GetKind(), err)
	}
	return &o
}

// checkScaledObject holds an object against KEDA's definition of it, which comes with KEDA's source.
func checkScaledObject(t *testing.T, o map[string]any) error {
	t.Helper()
	download := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", "github.com/kedacore/keda/v2@v2.20.0")
	download.Dir = t.TempDir() // not in this module: KEDA brings hundreds of others
	out, err := download.Output()
	if err != nil {
		t.Fatalf("go mod download: %v\n%s", err, out)
	}
	var module struct{ Dir string }
	if err := json.Unmarshal(out, &module); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(module.Dir, "config/crd/bases/keda.sh_scaledobjects.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var definition struct {
		Spec struct {
			Versions []struct{ Schema struct{ OpenAPIV3Schema any } }
		}
	}
	if err := yaml.Unmarshal(text, &definition); err != nil {
		t.Fatal(err)
	}
	schema := definition.Spec.Versions[0].Schema.OpenAPIV3Schema
	close(schema)
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("keda.json", schema); err != nil {
		t.Fatal(err)
	}
	return compiler.MustCompile("keda.json").Validate(o)
}

// close makes a schema refuse what it does not mention, as the API server warns of it.
func close(schema any) {
	switch s := schema.(type) {
	case map[string]any:
		if _, open := s["additionalProperties"]; !open && s["type"] == "object" && s["properties"] != nil {
			s["additionalProperties"] = false
		}
		for _, inner := range s {
			close(inner)
		}
	case []any:
		for _, inner := range s {
			close(inner)
		}
	}
}
