package config

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"
)

// A field describes one setting, and is built from a struct field that has a yaml tag. The struct field's comment
// becomes the setting's description in the schema and the reference. These tags are supported:
//
//	yaml      the key in the file
//	default   the default value, in YAML
//	required  marks a required setting, and gives an example for the error message
//	as        the name of the value's kind, if the Go type is not specific enough
//	oneof     the allowed words
//	range     the minimum and the maximum
//	items     the minimum and maximum number of items in a list or mapping, and a noun for them
//	keys      the name of the kind of a mapping's keys
//	secret    set if error messages must not show the value
//	before    the place of a setting of [loadOnly]
type field struct {
	reflect.StructField
	key         string
	path        string    // such as queues[].plans.*.rate, where [] is any list item and * any user-defined name
	kind        *kind     // the kind of the value, or of each item; nil for a section
	fields      []field   // the settings of a section, or of each item
	defaultNode yaml.Node // the default as a YAML document; if empty, the zero value applies
}

// root describes the whole configuration file, as a section that contains all settings.
var root = newField(reflect.StructField{Type: reflect.TypeFor[Config]()}, "")

// newField builds the description of the struct field s, and of all settings nested in it. section is the path of the
// enclosing section with a trailing dot, or "" at the top level.
func newField(s reflect.StructField, section string) field {
	f := field{StructField: s, key: s.Tag.Get("yaml"), path: section + s.Tag.Get("yaml")}
	t := s.Type
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	f.kind = kinds[cmp.Or(s.Tag.Get("as"), t.String())]
	if list := strings.Fields(s.Tag.Get("oneof")); len(list) > 0 {
		f.kind = &kind{expected: oneOf(list), read: readWord(list)}
	}
	inside := f.path + map[reflect.Kind]string{reflect.Slice: "[]", reflect.Map: ".*"}[s.Type.Kind()] + "."
	for i := 0; f.kind == nil && i < t.NumField(); i++ {
		if part := t.Field(i); part.Tag.Get("yaml") != "" {
			f.addField(newField(part, strings.TrimPrefix(inside, ".")))
		}
	}
	text := s.Tag.Get("default")
	if text == "" && f.kind == nil && s.Type == t {
		text = "{}" // applies the defaults of all settings in the section
	}
	if err := yaml.Unmarshal([]byte(text), &f.defaultNode); err != nil {
		panic(err) // this runs at package initialization, so every test would catch it
	}
	return f
}

// addField appends a setting to the section f, after the setting of [loadOnly] that belongs before it.
func (f *field) addField(next field) {
	for s := range reflect.TypeFor[loadOnly]().Fields() {
		if s.Tag.Get("before") != next.path {
			continue
		}
		extra := newField(s, strings.TrimSuffix(next.path, next.key))
		if s.Type == reflect.TypeFor[Queue]() { // the defaults have the settings of a queue
			extra.fields = slices.DeleteFunc(slices.Clone(next.fields), func(part field) bool { return slices.Contains(notInDefaults, part.key) })
		}
		f.fields = append(f.fields, extra)
	}
	f.fields = append(f.fields, next)
}

// isLoadOnly reports whether f is a setting of [loadOnly].
func (f field) isLoadOnly() bool { return f.Tag.Get("before") != "" }

// valueIn returns the setting's field in the struct section. For a setting of [loadOnly], it returns a new zero value.
func (f field) valueIn(section reflect.Value) reflect.Value {
	if f.isLoadOnly() {
		return reflect.New(f.Type).Elem()
	}
	return section.FieldByIndex(f.Index)
}

// child returns the setting with this key in the section f, or the zero field if there is none.
func (f field) child(key string) field {
	for _, part := range f.fields {
		if part.key == key {
			return part
		}
	}
	return field{}
}

// descendants returns the settings of the section f, followed by the settings of all nested sections.
func (f field) descendants() []field {
	list := slices.Clone(f.fields)
	for _, part := range f.fields {
		if !part.isLoadOnly() { // those of defaults are the queue's
			list = append(list, part.descendants()...)
		}
	}
	return list
}

// itemBounds parses the items tag of a list or mapping. It returns the minimum and maximum number of items, and the
// noun that error messages use for them.
func (f field) itemBounds() (least, most int, of string) {
	part := strings.SplitN(f.Tag.Get("items"), " ", 3)
	least, _ = strconv.Atoi(part[0]) // the tests cover every tag
	most, _ = strconv.Atoi(part[1])
	return least, most, part[2]
}
