package config

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"
)

// A field is a setting: a field of a struct with a key. Its comment is what the
// schema and the reference say of it. Its tags:
//
//	yaml      its key in the file
//	default   what an absent one is, as one would write it
//	required  what to write if it is missing
//	as        what kind of value it is, if the Go type does not say enough
//	oneof     the words that it can be
//	range     its least and its greatest value
//	items     how many items a list or a mapping has, and of what they are
//	keys      what kind of text the keys of a mapping are
//	secret    set if problems must not repeat its value
type field struct {
	reflect.StructField
	key         string
	path        string    // such as queues[].plans.*.rate: [] stands for each item of a list, * for each name that the user gives
	kind        *kind     // of the value, or of each item; nil: a section
	fields      []field   // of a section, or of each item
	defaultNode yaml.Node // the default, as a document; without content: the zero value
}

// root is the whole file as a section.
var root = newField(reflect.StructField{Type: reflect.TypeFor[Config]()}, "")

// newField describes a field of the section at a path, which ends with a dot.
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
			f.fields = append(f.fields, newField(part, strings.TrimPrefix(inside, ".")))
		}
	}
	text := s.Tag.Get("default")
	if text == "" && f.kind == nil && s.Type == t {
		text = "{}" // the defaults of all that is in the section
	}
	if err := yaml.Unmarshal([]byte(text), &f.defaultNode); err != nil {
		panic(err) // at the start of every program: no test can miss it
	}
	return f
}

// child returns a setting of a section.
func (f field) child(key string) field {
	for _, part := range f.fields {
		if part.key == key {
			return part
		}
	}
	return field{}
}

// descendants returns the fields of a section, and then those of the sections in it.
func (f field) descendants() []field {
	list := slices.Clone(f.fields)
	for _, part := range f.fields {
		list = append(list, part.descendants()...)
	}
	return list
}

// itemBounds returns how many items a list or a mapping has, and of what they are.
func (f field) itemBounds() (least, most int, of string) {
	part := strings.SplitN(f.Tag.Get("items"), " ", 3)
	least, _ = strconv.Atoi(part[0]) // the tests read all of them
	most, _ = strconv.Atoi(part[1])
	return least, most, part[2]
}
