package apitest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"gopkg.in/yaml.v3"
)

type object = map[string]any

// resourceName is where the compiler finds the file's schemas.
const resourceName = "openapi.json"

// A Document is the file. It is safe for several goroutines.
type Document struct {
	Operations []Operation    // in the order of their paths
	Schemas    map[string]any // those with a name
	compiled   map[string]*jsonschema.Schema
}

// An Operation is one call.
type Operation struct {
	Method     string   // in upper case
	Path       string   // with {names}
	ID         string   `json:"operationId"`
	Sockets    []string `json:"x-fairlead-sockets"`
	Parameters []struct{ Name, In string }
	Answers    map[string]Answer `json:"responses"` // by status, or "default"
}

// An Answer is what a call can be answered with one status: a body for each content type, or none.
type Answer struct {
	Content map[string]struct {
		Schema struct {
			Properties struct {
				Error struct {
					Properties struct{ Code struct{ Enum []string } }
				}
			}
		}
	}
}

// Open reads the file.
func Open(file string) (*Document, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var root object
	if err := yaml.Unmarshal(text, &root); err != nil {
		return nil, fmt.Errorf("apitest: %w", err)
	}
	components, _ := root["components"].(object)
	d := &Document{compiled: map[string]*jsonschema.Schema{}}
	d.Schemas, _ = components["schemas"].(object)
	if err := errors.Join(resolve(root, components), d.read(root)); err != nil {
		return nil, fmt.Errorf("apitest: %s: %w", file, err)
	}
	return d, nil
}

// resolve replaces references by what they name, and reports those that name nothing. References to schemas stay: the validator follows them.
func resolve(node any, components object) (err error) {
	follow := func(inner any) any {
		if o, ok := inner.(object); ok && o["$ref"] != nil {
			ref := fmt.Sprint(o["$ref"])
			kind, name, _ := strings.Cut(strings.TrimPrefix(ref, "#/components/"), "/")
			named, _ := components[kind].(object)
			if named[name] == nil {
				err = errors.Join(err, fmt.Errorf("%s leads nowhere", ref))
			} else if kind != "schemas" {
				inner = named[name]
			}
		}
		err = errors.Join(err, resolve(inner, components))
		return inner
	}
	switch v := node.(type) {
	case object:
		for key := range v {
			v[key] = follow(v[key])
		}
	case []any:
		for i := range v {
			v[i] = follow(v[i])
		}
	}
	return err
}

// read fills in the operations, and compiles the schemas of their answers and those with a name.
func (d *Document) read(root object) error {
	for name, s := range d.Schemas {
		if name != "ErrorBody" {
			forbidUnknownFields(s)
		}
	}
	text, err := json.Marshal(root)
	if err != nil {
		return err
	}
	var file struct {
		Paths map[string]map[string]json.RawMessage
	}
	if err := json.Unmarshal(text, &file); err != nil {
		return err
	}
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return err
	}
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft2020)
	c.AssertFormat()
	if err := c.AddResource(resourceName, doc); err != nil {
		return err
	}
	var pointers []string
	for name := range d.Schemas {
		pointers = append(pointers, "#/components/schemas/"+name)
	}
	for _, path := range slices.Sorted(maps.Keys(file.Paths)) {
		delete(file.Paths[path], "parameters") // those in the path
		for _, method := range slices.Sorted(maps.Keys(file.Paths[path])) {
			op := Operation{Method: strings.ToUpper(method), Path: path}
			if err := json.Unmarshal(file.Paths[path][method], &op); err != nil {
				return fmt.Errorf("%s %s: %w", method, path, err)
			}
			d.Operations = append(d.Operations, op)
			for status, a := range op.Answers {
				for kind := range a.Content {
					pointers = append(pointers, op.schemaPointer(status, kind))
				}
			}
		}
	}
	for _, p := range pointers {
		if d.compiled[p], err = c.Compile(resourceName + strings.NewReplacer("{", "%7B", "}", "%7D").Replace(p)); err != nil {
			return err
		}
	}
	return nil
}

// forbidUnknownFields has a schema refuse members that it does not have, but for those of errors, to which a call may add some.
func forbidUnknownFields(node any) {
	o, ok := node.(object)
	if !ok {
		return
	}
	for key, inner := range o {
		if key != "error" {
			forbidUnknownFields(inner)
		}
	}
	if o["properties"] != nil && o["type"] == "object" && o["additionalProperties"] == nil {
		o["additionalProperties"] = false
	}
}

// schemaPointer points to the schema of an answer's body.
func (o Operation) schemaPointer(status, kind string) string {
	escape := strings.NewReplacer("~", "~0", "/", "~1").Replace
	return fmt.Sprintf("#/paths/%s/%s/responses/%s/content/%s/schema", escape(o.Path), strings.ToLower(o.Method), status, escape(kind))
}

// Names lists the parameters in the "query" or in a "header", in the order of the file.
func (o Operation) Names(in string) (names []string) {
	for _, p := range o.Parameters {
		if p.In == in {
			names = append(names, p.Name)
		}
	}
	return names
}

// Codes lists the error codes.
func (a Answer) Codes() []string {
	return a.Content["application/json"].Schema.Properties.Error.Properties.Code.Enum
}

// Find returns the operation of a request.
func (d *Document) Find(method, path string) (found Operation, ok bool) {
	path, _, _ = strings.Cut(path, "?")
	parts := strings.Split(path, "/")
	for _, op := range d.Operations {
		pattern := strings.Split(op.Path, "/")
		fits := op.Method == method && slices.EqualFunc(pattern, parts, func(p, part string) bool { return p == part || strings.HasPrefix(p, "{") })
		// …/dead/retry is no {seq}: of two that fit, the one with fewer names is meant.
		if fits && (!ok || strings.Count(op.Path, "{") < strings.Count(found.Path, "{")) {
			found, ok = op, true
		}
	}
	return found, ok
}

// Check compares an answer with the file, and lists the differences.
func (d *Document) Check(method, path string, status int, contentType string, body []byte) error {
	op, ok := d.Find(method, path)
	if !ok {
		return fmt.Errorf("apitest: there is no %s %s", method, path)
	}
	where, response := fmt.Sprintf("apitest: %s %s, status %d", method, path, status), strconv.Itoa(status)
	if _, ok := op.Answers[response]; !ok && status >= 400 {
		response = "default"
	}
	a, ok := op.Answers[response]
	kind, _, _ := strings.Cut(contentType, ";")
	_, anything := a.Content["*/*"]
	_, listed := a.Content[kind]
	lines := kind == "application/x-ndjson"
	switch {
	case !ok:
		return fmt.Errorf("%s: the OpenAPI document does not list this response", where)
	case len(a.Content) == 0 && len(body) > 0:
		return fmt.Errorf("%s: the response has a body, but the OpenAPI document allows no body", where)
	case len(a.Content) == 0, anything:
		return nil
	case !listed:
		return fmt.Errorf("%s: the OpenAPI document does not list the content type %q for this response", where, contentType)
	case !lines && kind != "application/json":
		return nil
	}
	if err := d.Validate(op.schemaPointer(response, kind), lines, body); err != nil {
		return fmt.Errorf("%s: %w\n%s", where, err, body)
	}
	return nil
}

// Validate holds a JSON value, or each line of NDJSON, against the schema that a pointer leads to.
func (d *Document) Validate(pointer string, lines bool, body []byte) error {
	schema, ok := d.compiled[pointer]
	if !ok {
		return fmt.Errorf("there is no schema %s", pointer)
	}
	parts := [][]byte{body}
	if lines {
		parts = bytes.Split(bytes.TrimSpace(body), []byte("\n"))
	}
	for _, part := range parts {
		v, err := jsonschema.UnmarshalJSON(bytes.NewReader(part))
		if err != nil {
			return fmt.Errorf("no JSON: %w", err)
		}
		if err := schema.Validate(v); err != nil {
			return err
		}
	}
	return nil
}
