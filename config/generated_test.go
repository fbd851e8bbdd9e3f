package config

import (
	"bytes"
	"encoding/json"
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

//go:generate go test . -run TestGenerated -update

var update = flag.Bool("update", false, "write what is made of the structs: the JSON Schema and the reference page of the documentation")

// What is made of the structs says what they say today.
func TestGeneratedFiles(t *testing.T) {
	for file, want := range map[string][]byte{"schema.json": buildSchema(), "../docs/configuration-reference.md": referencePage(comments)} {
		if *update {
			if err := os.WriteFile(file, want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is stale: run go generate ./config, or make docs (%v)", file, err)
		}
	}
}

func TestTheBinaryHasTheSameReference(t *testing.T) {
	if !bytes.Equal(ReferencePage(), referencePage(comments)) {
		t.Error("the page made of the schema differs from the one made of the comments")
	}
}

// One row of each sort.
func TestRowsOfTheReference(t *testing.T) {
	page := string(referencePage(comments))
	for _, row := range []string{
		"## `queues`\n\nThe queues that this agent serves or publishes to. A queue without settings of its own can be just its name. Required. List 1 to 1000 queues.\n",
		"| `agent.drain_timeout` | duration | `30s` | 0s to 24h | live | How long a stopping agent waits for jobs to finish. Unfinished jobs then return to the queue, and with 0s they do so at once. With an embedded server, they keep running in their workers instead. If you do not set this, an agent with an embedded server may stop waiting after 5s. |",
		"| `listen.mode` | permission bits in octal | `\"0660\"` |  |  | The file mode of the app socket. |",
		"| **`queues[].fair_share.key_from`** | mapping |  |  |  | How to find the tenant of a job that has no key. |",
		"| `queues[].retry.backoff` | list of durations | `[5s, 10s, 20s, 40s]` | 1 to 100 items, each 0s to 720h | live | Delays after the first attempt, the second, and so on. The last one repeats. |",
		"| `queues[].default_priority` | level's number or name | the middle level, (levels-1)/2 |  | live | Level of jobs without a priority. |",
		"| `queues[].sources[].stream` | stream's name | required | without spaces, dots, wildcards and slashes | live | The stream to read from. |",
		"| `queues[].storage.type` | one of file, memory | `file` |  |  | With `memory`, all jobs are lost when the server stops. The type of an existing queue cannot be changed. |",
		"| `queues[].fair_share.weights` | mapping to weights | the job's weight, or 1 | up to 100000 items, each above 0 and at most 1000, with at most three decimals | live | Weights by tenant. A tenant with weight 3 gets three times the share of a tenant with weight 1. |",
	} {
		if !strings.Contains(page, "\n"+row) {
			key, _, _ := strings.Cut(row[2:], " |")
			_, there, _ := strings.Cut(page, key+" |")
			there, _, _ = strings.Cut(there, "\n")
			t.Errorf("want %s\ngot  %s |%s", row, key, there)
		}
	}
}

// object is a JSON object of the schema.
type object = map[string]any

// buildSchema makes the JSON Schema of the YAML file.
func buildSchema() []byte {
	o := root.section()
	o["type"] = "object" // an empty file is refused, unlike an empty section
	o["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	o["patternProperties"] = object{"^x-": true}
	o["title"] = "Fairlead configuration"
	o["$defs"] = object{"variable": object{
		"type":        "string",
		"pattern":     `\$\{[A-Za-z_][A-Za-z0-9_]*(:[-?][^}]*)?\}`,
		"description": "A value from the environment: ${VAR}, ${VAR:-default} or ${VAR:?message}.",
	}}
	text, err := json.MarshalIndent(o, "", "  ")
	if err != nil {
		panic(err)
	}
	return append(text, '\n')
}

// section describes the settings of a section.
func (f field) section() object {
	properties, required := object{}, []string{}
	for _, f := range f.fields {
		p := f.schema(f.Type)
		if f.isOffIfAbsent() {
			p = orFalse(p)
		}
		p["description"] = f.meaning()
		if f.Tag.Get("default") != "" && !strings.Contains(f.meaning(), "Default: ") { // that one is no fixed value
			var v any
			if err := f.defaultNode.Decode(&v); err != nil {
				panic(err)
			}
			p["default"] = v
		}
		if properties[f.key] = p; f.Tag.Get("required") != "" {
			required = append(required, f.key)
		}
	}
	o := object{"type": []string{"object", "null"}, "properties": properties, "additionalProperties": false, "required": required}
	switch f.key {
	case "nats":
		o["oneOf"] = []object{{"required": []string{"url"}}, {"required": []string{"embedded"}}}
	case "key_from":
		o["minProperties"], o["maxProperties"] = 1, 1
	}
	return o
}

// orFalse lets a value also be false, which removes an inherited one.
func orFalse(o object) object {
	either, ok := o["anyOf"].([]object)
	if !ok {
		either = []object{o}
	}
	return object{"anyOf": append(either, object{"const": false})}
}

// schema describes a value of a type in the field.
func (f field) schema(t reflect.Type) object {
	var o object
	switch {
	case t.Kind() == reflect.Pointer:
		return f.schema(t.Elem())
	case t.Kind() == reflect.Slice:
		least, most, _ := f.itemBounds()
		o = object{"type": []string{"array", "null"}, "items": f.schema(t.Elem()), "minItems": least, "maxItems": most}
		if f.path == "queues" {
			name := f.child("name")
			o["items"] = object{"anyOf": append(name.schema(name.Type)["anyOf"].([]object), f.schema(t.Elem()))}
		}
	case t.Kind() == reflect.Map:
		_, most, _ := f.itemBounds()
		o = object{"type": []string{"object", "null"}, "additionalProperties": f.schema(t.Elem()), "maxProperties": most}
		if f.isOffIfAbsent() {
			o["additionalProperties"] = orFalse(f.schema(t.Elem()))
		}
	case f.kind == nil:
		o = f.section()
	default:
		either := []object{{"$ref": "#/$defs/variable"}, f.scalarSchema()}
		if f.key == "priority_levels" {
			f.key, f.kind = "", kinds["level name"]
			list := f.schema(reflect.TypeFor[[]string]())
			list["type"], list["uniqueItems"] = "array", true
			either = append(either, list)
		}
		return object{"anyOf": either}
	}
	switch f.key {
	case "url":
		return object{"anyOf": []object{{"type": "string"}, o}}
	case "history":
		return object{"anyOf": []object{{"type": "boolean"}, f.child("max_age").schema(f.child("max_age").Type), o}}
	case "compress":
		return object{"anyOf": []object{{"enum": []any{true, false, "gzip", "none"}}, o}}
	case "backoff":
		return object{"anyOf": []object{f.schema(t.Elem()), o}}
	}
	if t.Kind() == reflect.Struct && (f.child("enabled").key != "" || slices.Contains(optionalSections, f.key)) {
		return object{"anyOf": []object{{"type": "boolean"}, o}}
	}
	return o
}

func (f field) scalarSchema() object {
	if list := f.Tag.Get("oneof"); list != "" {
		all := []any{}
		for word := range strings.FieldsSeq(list) {
			x, _ := f.kind.read(word)
			all = append(all, x)
		}
		return object{"enum": all}
	}
	if f.kind == kinds["cancel"] {
		return object{"enum": []any{true, false, "single"}}
	}
	o := object{"type": "string"}
	switch f.kind.form {
	case boolForm:
		return object{"type": "boolean"}
	case intForm:
		o = object{"type": "integer"}
	case numberForm:
		o = object{"type": "number"}
	case sizeForm:
		o = object{"type": []string{"integer", "string"}, "pattern": sizeForm.String()}
	case nil:
		if f.kind == kinds["level"] || f.kind.raw || f.kind == kinds["template"] {
			o["type"] = []string{"integer", "string"}
		}
	default:
		o["pattern"] = f.kind.form.String()
	}
	if low, high, _ := strings.Cut(f.Tag.Get("range"), " "); numberForm.MatchString(high) && o["type"] != "string" {
		o["minimum"], o["maximum"] = json.Number(low), json.Number(high)
	}
	return o
}

// meaning is what the comment of the field says.
func (f field) meaning() string { return comments[f.path] }

// comments are those of all fields, by their paths.
var comments = func() map[string]string {
	all := map[string]string{}
	for _, name := range []string{"config.go", "queue.go", "events.go", "dashboard.go", "outbox.go", "defaults.go"} {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			panic(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if t, ok := n.(*ast.TypeSpec); ok {
				if s, ok := t.Type.(*ast.StructType); ok {
					for _, f := range s.Fields.List {
						all[t.Name.Name+"."+f.Names[0].Name] = strings.TrimSpace(f.Doc.Text())
					}
				}
			}
			return true
		})
	}
	byPath := map[string]string{}
	var note func(f field)
	note = func(f field) {
		t := f.Type
		for t.Kind() != reflect.Struct {
			t = t.Elem()
		}
		for _, part := range f.fields {
			owner := t.Name()
			if part.isLoadOnly() {
				owner = "loadOnly"
			}
			if byPath[part.path] = all[owner+"."+part.Name]; len(part.fields) > 0 {
				note(part)
			}
		}
	}
	note(root)
	return byPath
}()
