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

// resourceName is the name under which the OpenAPI document is registered with the schema compiler.
const resourceName = "openapi.json"

// A Document is a parsed OpenAPI document with compiled schemas. It is safe for concurrent use.
type Document struct {
	Operations []Operation    // in the order of their paths
	Schemas    map[string]any // the named schemas under components
	compiled   map[string]*jsonschema.Schema
}

// An Operation describes one method and path of the API.
type Operation struct {
	Method     string   // in upper case
	Path       string   // with placeholders such as {queue}
	ID         string   `json:"operationId"`
	Sockets    []string `json:"x-fairlead-sockets"`
	Parameters []struct{ Name, In string }
	Answers    map[string]Answer `json:"responses"` // by status, or "default"
}

// An Answer describes an operation's response for one status code. It has a body schema for each content type, and none
// if the response has no body.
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

// Open reads an OpenAPI document from a YAML file, and compiles its schemas.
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

// resolve replaces each $ref inside node with the component that it refers to. It returns an error if a component does
// not exist. References to schemas stay in place, because the validator follows them itself.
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

// read fills in d.Operations from the parsed OpenAPI document. It also compiles the named schemas and the schemas of
// all responses.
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
		delete(file.Paths[path], "parameters") // the path parameters, which are not an operation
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

// forbidUnknownFields modifies a schema and its nested schemas to reject fields that they do not list. It skips "error"
// objects, to which an operation may add fields.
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

// schemaPointer returns the JSON Pointer to the schema of the operation's response body, for the given HTTP status and
// content type. For NDJSON, that is the schema of one line.
func (o Operation) schemaPointer(status, kind string) string {
	escape := strings.NewReplacer("~", "~0", "/", "~1").Replace
	field := "schema"
	if kind == "application/x-ndjson" {
		field = "x-itemSchema"
	}
	return fmt.Sprintf("#/paths/%s/%s/responses/%s/content/%s/%s", escape(o.Path), strings.ToLower(o.Method), status, escape(kind), field)
}

// Names returns the names of the operation's parameters, in document order. The argument selects where the parameters
// are sent: "query" or "header".
func (o Operation) Names(in string) (names []string) {
	for _, p := range o.Parameters {
		if p.In == in {
			names = append(names, p.Name)
		}
	}
	return names
}

// Codes returns the error codes that the response's schema allows.
func (a Answer) Codes() []string {
	return a.Content["application/json"].Schema.Properties.Error.Properties.Code.Enum
}

// Find returns the operation that matches a request's method and path. It ignores any query string.
func (d *Document) Find(method, path string) (found Operation, ok bool) {
	path, _, _ = strings.Cut(path, "?")
	parts := strings.Split(path, "/")
	for _, op := range d.Operations {
		pattern := strings.Split(op.Path, "/")
		fits := op.Method == method && slices.EqualFunc(pattern, parts, func(p, part string) bool { return p == part || strings.HasPrefix(p, "{") })
		// If two paths match, such as …/dead/retry and …/dead/{seq}, prefer the one with fewer placeholders.
		if fits && (!ok || strings.Count(op.Path, "{") < strings.Count(found.Path, "{")) {
			found, ok = op, true
		}
	}
	return found, ok
}

// Check validates an HTTP response against the OpenAPI document, and returns an error that describes any differences.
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

// Validate checks body against the schema that the given JSON Pointer identifies. If the lines argument is true, body
// is NDJSON, and each line is checked separately.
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
