package config

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"reflect"
	"strings"
	"testing"
)

//go:generate go test . -run TestGenerated -update

var update = flag.Bool("update", false, "write what is made of the structs: the JSON Schema and the reference page of the documentation")

// What is made of the structs says what they say today.
func TestGeneratedFiles(t *testing.T) {
	for file, want := range map[string][]byte{"schema.json": schemaOfTheFile(), "../docs/configuration-reference.md": referencePage()} {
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

// One row of each sort.
func TestRowsOfTheReference(t *testing.T) {
	page := string(referencePage())
	for _, row := range []string{
		"## `queues`\n\nThe queues that this agent serves or publishes to. Required. A list of queues: 1 to 1000 items.\n",
		"| `agent.drain_timeout` | time | `30s` | 0s to 24h | live | How long apps may finish their work after the stop signal. 0s gives it to others at once. |",
		"| `listen.mode` | permission bits in octal | `\"0660\"` |  |  | Permission bits of socket, in octal. |",
		"| **`queues[].fair_share.key_from`** | mapping |  |  |  | Takes the key from the message if the publisher gives none. |",
		"| `queues[].retry.backoff` | list of times | `[5s, 10s, 20s, 40s]` | 1 to 100 items, each 0s to 720h | live | Delays after the first attempt, the second, and so on. The last one repeats. |",
		"| `queues[].default_priority` | level's number or name | the middle level, (levels-1)/2 |  | live | Level of messages without a priority. |",
		"| `queues[].sources[].stream` | stream's name | required | without spaces, dots, wildcards and slashes | live | The stream to read from. |",
		"| `queues[].storage.type` | one of file, memory | `file` |  |  | memory loses everything when the server stops. Cannot be changed for a queue that exists. |",
		"| `queues[].fair_share.weights` | mapping to weights | what the message says, else 1 | up to 100000 items, each above 0 and at most 1000, with at most three decimals | live | Weights by tenant key. A tenant of weight 3 gets three turns for each turn of one with weight 1. |",
	} {
		if !strings.Contains(page, "\n"+row) {
			key, _, _ := strings.Cut(row[2:], " |")
			_, there, _ := strings.Cut(page, key+" |")
			there, _, _ = strings.Cut(there, "\n")
			t.Errorf("want %s\ngot  %s |%s", row, key, there)
		}
	}
}

// changesLive tells whether a running agent takes over a change of a setting. The agent's tests hold the page against what it does.
func changesLive(path string) bool {
	switch path {
	case "agent.drain_timeout", "capsules[].concurrency", "capsules[].lease", "capsules[].allow_uids", "capsules[].allow_gids":
		return true
	case "queues[].name", "queues[].storage.type": // JetStream refuses another type
		return false
	}
	return strings.HasPrefix(path, "queues[].")
}

// referencePage lists all settings as a Markdown page.
func referencePage() []byte {
	b := []byte(`# Configuration reference

Look up any key of the file. [Configuration](configuration.md) shows how to use them. (` + "`make docs`" + ` writes this page.)

- *Live* keys change when you send SIGHUP. For all others, restart the agent.
- ` + "`[]`" + ` stands for each item of a list, ` + "`*`" + ` for each name that you give.
`)
	root.visit(func(f field) {
		path, meaning, def, live, required := f.path, f.meaning(), f.Tag.Get("default"), "", f.Tag.Get("required") != ""
		for _, lead := range []string{" Default: ", " Absent: "} {
			if before, after, ok := strings.Cut(meaning, lead); ok {
				meaning, def = before, strings.TrimSuffix(after, ".")
			}
		}
		kind, bounds := inWords(f, f.Type)
		if f.key == "url" {
			kind = "NATS address, or list of them"
		}
		if !strings.Contains(path, ".") {
			b = fmt.Appendf(b, "\n## `%s`\n\n%s", path, meaning)
			if required {
				b = append(b, " Required."...)
			}
			if bounds != "" {
				b = fmt.Appendf(b, " A %s: %s.", kind, bounds)
			}
			b = append(b, "\n\n| key | type | default | range | live | meaning |\n| --- | --- | --- | --- | --- | --- |\n"...)
			return
		}
		if required {
			def = "required"
		} else if def != "" && !strings.ContainsAny(def, " ;") || strings.HasPrefix(def, "[") {
			def = "`" + def + "`"
		}
		path = "`" + path + "`"
		if kind == "mapping" {
			path = "**" + path + "**"
		} else if changesLive(strings.Trim(path, "`")) {
			live = "live"
		}
		b = fmt.Appendf(b, "| %s | %s | %s | %s | %s | %s |\n", path, kind, def, bounds, live, strings.ReplaceAll(meaning, "|", "\\|"))
	})
	return b
}

// visit calls do for each field of a section, in the order of the structs.
func (f field) visit(do func(field)) {
	for _, part := range f.fields {
		do(part)
		part.visit(do)
	}
}

// inWords says what a value of a type is in a field, and which ones are right.
func inWords(f field, t reflect.Type) (kind, bounds string) {
	switch t.Kind() {
	case reflect.Pointer:
		return inWords(f, t.Elem())
	case reflect.Slice, reflect.Map:
		least, most, of := f.items()
		if bounds = fmt.Sprintf("%d to %d items", least, most); least == 0 {
			bounds = fmt.Sprintf("up to %d items", most)
		}
		item, each := inWords(f, t.Elem())
		if each != "" {
			bounds += ", each " + each
		}
		if kind = "mapping to " + item + "s"; t.Kind() == reflect.Slice {
			kind, _, _ = strings.Cut("list of "+of, " such as")
		}
		return kind, bounds
	}
	switch {
	case f.key == "fair_share":
		return "true, false or a mapping", ""
	case f.key == "history":
		return "time or mapping", ""
	case f.kind == nil:
		return "mapping", ""
	}
	trim := func(s string, starts ...string) string {
		for _, start := range starts {
			s = strings.TrimPrefix(s, start)
		}
		return s
	}
	kind, _, _ = strings.Cut(trim(f.kind.wants, "an ", "a "), " such as")
	if f.kind.read == nil {
		bounds = trim(f.kind.rule, "write ", "it ")
	} else if f.Tag.Get("range") != "" {
		bounds = trim(f.must(), "be ", "from ")
	}
	return kind, bounds
}

// object is a JSON object of the schema.
type object = map[string]any

// schemaOfTheFile makes the JSON Schema of the YAML file.
func schemaOfTheFile() []byte {
	o := root.section()
	o["type"] = "object" // an empty file is refused, unlike an empty section
	o["$schema"] = "https://json-schema.org/draft/2020-12/schema"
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
		p["description"] = f.meaning()
		if f.Tag.Get("default") != "" && !strings.Contains(f.meaning(), "Default: ") { // that one is no fixed value
			var v any
			if err := f.init.Decode(&v); err != nil {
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

// schema describes a value of a type in the field.
func (f field) schema(t reflect.Type) object {
	var o object
	switch {
	case t.Kind() == reflect.Pointer:
		return f.schema(t.Elem())
	case t.Kind() == reflect.Slice:
		least, most, _ := f.items()
		o = object{"type": []string{"array", "null"}, "items": f.schema(t.Elem()), "minItems": least, "maxItems": most}
	case t.Kind() == reflect.Map:
		_, most, _ := f.items()
		o = object{"type": []string{"object", "null"}, "additionalProperties": f.schema(t.Elem()), "maxProperties": most}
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
		return object{"anyOf": []object{{"type": "boolean"}, f.at("max_age").schema(f.at("max_age").Type), o}}
	case "fair_share":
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
		if f.kind == kinds["level"] {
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
	for _, name := range []string{"config.go", "queue.go"} {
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
			if byPath[part.path] = all[t.Name()+"."+part.Name]; len(part.fields) > 0 {
				note(part)
			}
		}
	}
	note(root)
	return byPath
}()
