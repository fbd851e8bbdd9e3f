package client

import (
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math/big"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"
)

// maxLossDepth ends the search in a cycle that encoding/json does not follow, such as one through a shadowed field.
const maxLossDepth = 100

// lossCheck finds what encoding/json changes without an error: an integer that is rounded because it is decoded into an
// interface, and text that is not UTF-8.
type lossCheck struct {
	untyped bool     // the value is inside an interface
	path    []string // the fields that lead to the value
}

// find returns an error that names a part of v that would not arrive as it is.
func (c lossCheck) find(v reflect.Value) error {
	switch {
	case !v.IsValid() || len(c.path) > maxLossDepth || encodesItself(v.Type()):
		return nil
	case v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface:
		c.untyped = c.untyped || v.Kind() == reflect.Interface
		return c.find(v.Elem())
	case v.Kind() == reflect.String && !isText(v.String()):
		return c.refuse("the string is not valid UTF-8, and arrives changed: use []byte")
	case c.untyped && isRoundedAsFloat(v):
		return c.refuse("the number arrives rounded to a float64: declare its type instead of any")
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

// encodesItself reports whether t is a byte slice, or has its own encoding.
func encodesItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 ||
		pointer.Implements(reflect.TypeFor[json.Marshaler]()) || pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]())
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
				if (field.IsExported() || field.Anonymous) && name != "-" && !strings.Contains(options, "string") {
					more = yield(cmp.Or(name, field.Name), v.Field(i))
				}
			}
		}
	}
}
