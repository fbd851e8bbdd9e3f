package client

import (
	"cmp"
	"encoding"
	"encoding/json/v2"
	"errors"
	"fmt"
	"iter"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxLossDepth ends the search in a cycle that encoding/json does not follow, such as one through a shadowed field.
const maxLossDepth = 100

// lossCheck finds what encoding/json changes without an error: an integer that is rounded because it is decoded into an
// interface, text that is not UTF-8, and a struct without exported fields.
type lossCheck struct {
	hidden func(reflect.Type) // if set, is told of a struct whose fields are all lost, which is then no error
	cut    func(error)        // if set, is told of text with cut characters, which is then no error

	untyped bool     // the value is inside an interface
	path    []string // the fields that lead to the value
}

// find returns an error that names a part of v that would not arrive as it is.
func (c lossCheck) find(v reflect.Value) error {
	switch {
	case !v.IsValid() || len(c.path) > maxLossDepth || encodesItself(v.Type(), v.CanAddr()):
		return nil
	case v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface:
		c.untyped = c.untyped || v.Kind() == reflect.Interface
		return c.find(v.Elem())
	case v.Kind() == reflect.String && c.cut != nil && !isText(v.String()) && isCutText(v.String()):
		c.cut(c.refuse("a character is cut apart, and arrives as U+FFFD: cut the string between characters"))
	case v.Kind() == reflect.String && !isText(v.String()):
		return c.refuse("the string is not valid UTF-8, and arrives changed: use []byte")
	case c.untyped && isRoundedAsFloat(v):
		return c.refuse("the number arrives rounded to a float64: declare its type instead of any")
	case losesAllData(v.Type()) && !v.IsZero():
		if c.hidden == nil {
			return c.refuse(hiddenFieldsProblem(v.Type()))
		}
		c.hidden(v.Type())
	}
	parent := len(c.path)
	for name, member := range encodedMembers(v) {
		c.path = append(c.path[:parent], name)
		if err := c.find(member); err != nil {
			return err
		}
	}
	return nil
}

func (c lossCheck) refuse(problem string) error {
	if len(c.path) == 0 {
		return errors.New(problem)
	}
	return fmt.Errorf("%s: %s", strings.Join(c.path, "."), problem)
}

// encoders are the interfaces by which a type gives encoding/json its own encoding.
var encoders = []reflect.Type{
	reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.MarshalerTo](), reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextAppender](),
}

// encodesItself reports whether t is a byte slice, or has its own encoding. encoding/json calls a method with a pointer
// receiver only on an addressable value, which one inside a map or an interface is not.
func encodesItself(t reflect.Type, addressable bool) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 ||
		slices.ContainsFunc(encoders, t.Implements) || addressable && slices.ContainsFunc(encoders, reflect.PointerTo(t).Implements)
}

// isText reports whether s is UTF-8. Its last character may be cut off, as by s[:100], which loses nothing more.
func isText(s string) bool {
	for i, r := range s {
		if r == utf8.RuneError && !strings.HasPrefix(s[i:], string(utf8.RuneError)) {
			return !utf8.FullRuneInString(s[i:])
		}
	}
	return true
}

// isCutText reports whether s may be text that was cut inside characters, as by s[:100] + "...". Binary data soon has a
// control character, or a byte that UTF-8 never uses.
func isCutText(s string) bool {
	const escape = 0x1b
	return !slices.ContainsFunc([]byte(s), func(b byte) bool {
		return b < ' ' && b != escape && !unicode.IsSpace(rune(b)) || b == 0xc0 || b == 0xc1 || b > 0xf4
	})
}

// losesAllData reports whether t is a struct that holds data, and JSON sees none of its fields.
func losesAllData(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && hasOnlyHiddenFields(t) && holdsData(t)
}

// holdsData reports whether the struct type t has room for more than the bookkeeping of a generated protobuf message.
func holdsData(t reflect.Type) bool {
	for field := range t.Fields() {
		switch {
		case field.Anonymous && field.Type.Kind() == reflect.Struct:
			if holdsData(field.Type) {
				return true
			}
		case field.Type.Size() > 0 && !isProtobufBookkeeping(t, field.Name):
			return true
		}
	}
	return false
}

func isProtobufBookkeeping(t reflect.Type, field string) bool {
	return slices.Contains([]string{"state", "sizeCache", "unknownFields"}, field) &&
		strings.HasPrefix(t.Field(0).Type.PkgPath(), "google.golang.org/protobuf/")
}

// hasOnlyHiddenFields reports whether JSON writes the struct type t as {}, because none of its fields is exported.
func hasOnlyHiddenFields(t reflect.Type) bool {
	for field := range t.Fields() {
		if !isHidden(field) {
			return false
		}
	}
	return true
}

// isHidden reports whether JSON cannot see a field. The fields of an embedded struct count as those of its parent.
func isHidden(field reflect.StructField) bool {
	if !field.Anonymous {
		return !field.IsExported()
	}
	if field.Type.Kind() == reflect.Struct && field.Tag.Get("json") == "" {
		return hasOnlyHiddenFields(field.Type)
	}
	return false
}

// checkPayload returns an error if a payload or a signal would not arrive as it is. If it is a struct whose data JSON
// cannot see, or points to one, even the zero value is refused, so that the mistake shows in the first test.
func checkPayload(payload reflect.Value) error {
	v := payload
	for depth := 0; depth < maxLossDepth && (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface); depth++ {
		v = v.Elem()
	}
	if v.IsValid() && losesAllData(v.Type()) && !encodesItself(v.Type(), v.CanAddr()) {
		return errors.New(hiddenFieldsProblem(v.Type()))
	}
	return lossCheck{}.find(payload)
}

// checkType returns an error if t is a struct whose data JSON cannot see, or a pointer, list or map of those. It ignores
// fields, because a handler need not use each field of a value.
func checkType(t reflect.Type) error {
	for depth := 0; depth < maxLossDepth && !encodesItself(t, true); depth++ {
		if losesAllData(t) {
			return errors.New(hiddenFieldsProblem(t))
		}
		if !slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}, t.Kind()) {
			break
		}
		t = t.Elem()
	}
	return nil
}

func hiddenFieldsProblem(t reflect.Type) string {
	if encodesItself(t, true) {
		return fmt.Sprintf("the type %s has no exported fields, and arrives as {}: use a pointer to it, which has its own encoding", t)
	}
	return fmt.Sprintf("the type %s has no exported fields, and arrives as {}: export them, or give it the methods MarshalJSON and UnmarshalJSON", t)
}

const hiddenFieldsWarning = "client: a struct without exported fields loses its value in JSON; export the fields, or give the type the methods MarshalJSON and UnmarshalJSON"

// warnOfHiddenFields logs, once, that a step's value or an output has a value of the type t, which JSON cannot see into.
func (m *Message) warnOfHiddenFields(t reflect.Type) {
	m.warnOnce(t, hiddenFieldsWarning, "queue", m.Queue, "kind", m.Kind, "type", t.String())
}

func isRoundedAsFloat(v reflect.Value) bool {
	var n big.Int
	switch {
	case v.CanInt():
		n.SetInt64(v.Int())
	case v.CanUint():
		n.SetUint64(v.Uint())
	}
	_, accuracy := n.Float64()
	return accuracy != big.Exact
}

// encodedMembers yields the items or fields of v with their names in JSON. It omits fields with the option "string",
// which keeps all digits.
func encodedMembers(v reflect.Value) iter.Seq2[string, reflect.Value] {
	return func(yield func(string, reflect.Value) bool) {
		more := true
		switch kind := v.Kind(); {
		case kind == reflect.Slice || kind == reflect.Array:
			for i := 0; more && i < v.Len(); i++ {
				more = yield(strconv.Itoa(i), v.Index(i))
			}
		case kind == reflect.Map:
			for entry := v.MapRange(); more && entry.Next(); {
				more = yield(fmt.Sprint(entry.Key()), entry.Value())
			}
		case kind == reflect.Struct:
			for i := 0; more && i < v.NumField(); i++ {
				field := v.Type().Field(i)
				name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
				if !isHidden(field) && name != "-" && !strings.Contains(options, "string") {
					more = yield(cmp.Or(name, field.Name), v.Field(i))
				}
			}
		}
	}
}
