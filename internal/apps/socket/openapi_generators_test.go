package socket

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"
)

// generatorProblems lists what is valid OpenAPI below node, but breaks a client that openapi-generator makes for Java.
// schemas has the document's named schemas.
func generatorProblems(path string, node any, schemas map[string]any) (problems []string) {
	switch v := node.(type) {
	case []any:
		for i, item := range v {
			problems = append(problems, generatorProblems(fmt.Sprint(path, "/", i), item, schemas)...)
		}
	case map[string]any:
		if problem := generatorProblem(path, v, schemas); problem != "" {
			problems = append(problems, path+": "+problem)
		}
		for key, item := range v {
			problems = append(problems, generatorProblems(path+"/"+key, item, schemas)...)
		}
	}
	return problems
}

func generatorProblem(path string, node, schemas map[string]any) string {
	types, isList := node["type"].([]any)
	if !isList {
		types = []any{node["type"]}
	}
	types = slices.DeleteFunc(slices.Clone(types), func(t any) bool { return t == "null" })
	schema, hasSchema := node["schema"].(map[string]any)
	if ref, ok := schema["$ref"].(string); ok {
		schema, _ = schemas[strings.TrimPrefix(ref, "#/components/schemas/")].(map[string]any)
	}
	_, media, isBody := strings.Cut(path, "/content/")
	switch {
	case strings.Contains(path, "/x-itemSchema"): // generators ignore extensions
	case len(types) > 1 || node["anyOf"] != nil || node["oneOf"] != nil:
		return "a union becomes a wrapper class: give one type, or none"
	case slices.Contains(types, "integer") && node["format"] != "int64":
		return "an integer gets 32 bits: add format: int64"
	case node["$ref"] != nil && node["properties"] != nil:
		return "properties beside $ref cause an error: put the $ref into allOf"
	case !hasSchema:
	case node["in"] != nil && (schema["type"] == "object" || schema["type"] == nil && schema["enum"] == nil):
		return "a parameter needs a simple type"
	case isBody && strings.Contains(path, "/requestBod") && strings.Contains(media, "*"):
		return "a wildcard cannot be sent: use application/octet-stream"
	case isBody && media != "application/json" && schema["format"] != "binary":
		return "only JSON is decoded: use a string with format: binary"
	case media == "application/x-ndjson" && node["x-itemSchema"] == nil:
		return "describe each line in x-itemSchema"
	}
	return ""
}

func generatorProblemsOf(t *testing.T, text []byte) []string {
	t.Helper()
	var root map[string]any
	if err := yaml.Unmarshal(text, &root); err != nil {
		t.Fatal(err)
	}
	components, _ := root["components"].(map[string]any)
	schemas, _ := components["schemas"].(map[string]any)
	return slices.Sorted(slices.Values(generatorProblems("#", root, schemas)))
}

func TestOpenAPISuitsGenerators(t *testing.T) {
	text, err := os.ReadFile("../../../docs/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range generatorProblemsOf(t, text) {
		t.Error(problem)
	}
}

func TestOpenAPIGeneratorProblemsAreFound(t *testing.T) {
	for _, c := range [][2]string{
		{`Level: {anyOf: [{type: number}, {type: string}]}`, "union"},
		{`id: {type: [string, number]}`, "union"},
		{`seq: {type: integer}`, "int64"},
		{`seq: {type: [integer, "null"]}`, "int64"},
		{`schema: {$ref: a, properties: {}}`, "allOf"},
		{`parameters: [{in: path, schema: {}}]`, "simple type"},
		{`requestBody: {content: {"*/*": {schema: {type: string, format: binary}}}}`, "wildcard"},
		{`content: {application/x-ndjson: {schema: {type: object}}}`, "binary"},
		{`content: {application/x-ndjson: {schema: {type: string, format: binary}}}`, "x-itemSchema"},
	} {
		if got := generatorProblemsOf(t, []byte(c[0])); len(got) != 1 || !strings.Contains(got[0], c[1]) {
			t.Errorf("%s: got %q, want one problem with %q", c[0], got, c[1])
		}
	}
}
