package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"reflect"
	"regexp"
	"strconv"
	"time"

	"gopkg.in/yaml.v3"
)

// ErrDefinition is wrapped by the error of Queue.UnmarshalJSON if the JSON is not a valid queue definition. The Queue
// is then left unchanged.
var ErrDefinition = errors.New("config: not a usable queue definition")

// MarshalJSON encodes the queue definition with the same keys as the YAML file, including default values. Durations are
// strings with units, and sizes are in bytes. Equal definitions give equal bytes.
func (q Queue) MarshalJSON() ([]byte, error) {
	data, err := json.Marshal(root.child("queues").storedValue(reflect.ValueOf(q)))
	if err == nil && q.AppCancelSingle {
		data = fmt.Appendf(bytes.TrimSuffix(data, []byte("}")), ",%q:true}", storedCancelSingle)
	}
	return data, err
}

// storedCancelSingle is the JSON key that represents app_cancel: single in a stored definition. Stored definitions have
// app_cancel as a boolean.
const storedCancelSingle = "app_cancel_single"

// storedValue converts v, the value of the setting f, to the form that encoding/json marshals for a stored queue
// definition. It omits struct fields that are zero and have no default.
func (f field) storedValue(v reflect.Value) any {
	switch x := v.Interface().(type) {
	case time.Duration:
		return formatTime(x)
	case Rate:
		return x.String()
	case CostRate:
		return x.String()
	case Weight:
		return json.Number(x.String())
	}
	switch v.Kind() {
	case reflect.Pointer:
		return f.storedValue(v.Elem())
	case reflect.Slice:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = f.storedValue(v.Index(i))
		}
		return list
	case reflect.Map:
		all := make(map[string]any, v.Len())
		for key, item := range v.Seq2() {
			all[key.String()] = f.storedValue(item)
		}
		return all
	case reflect.Struct:
		b := []byte("{")
		for _, f := range f.fields {
			val := f.valueIn(v)
			if q, ok := v.Interface().(Queue); ok && f.key == "priority_levels" && len(q.LevelNames) > 0 {
				val = reflect.ValueOf(q.LevelNames)
			}
			if len(f.defaultNode.Content) > 0 || !val.IsZero() {
				text, _ := json.Marshal(f.storedValue(val)) // cannot fail: it holds only plain JSON values
				b = fmt.Appendf(b, "%q:%s,", f.key, text)
			}
		}
		return json.RawMessage(append(bytes.TrimSuffix(b, []byte(",")), '}'))
	}
	return v.Interface()
}

var notASCII = regexp.MustCompile(`[^\x00-\x7e]`)

// UnmarshalJSON decodes the output of MarshalJSON, with the same defaults and validation as the YAML file. For an
// invalid definition, it returns an error that wraps ErrDefinition and leaves q unchanged.
//
// Unlike in the YAML file, variables are not expanded. Unknown keys are ignored, because a newer agent may have written
// them.
func (q *Queue) UnmarshalJSON(data []byte) error {
	if !json.Valid(data) || !bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		return fmt.Errorf("%w: it is not a JSON object", ErrDefinition)
	}
	// JSON is valid YAML, except for some characters that YAML requires to be escaped.
	data = notASCII.ReplaceAllFunc(data, func(c []byte) []byte { return fmt.Appendf(nil, `\U%08X`, []rune(string(c))[0]) })
	var doc yaml.Node
	if err := yaml.Unmarshal(data, &doc); err != nil {
		return fmt.Errorf("%w: %w", ErrDefinition, err)
	}
	d := newDecoder("", len(data), nil)
	var fresh Queue
	const at = "queue"
	d.read(doc.Content[0], at, root.child("queues"), reflect.ValueOf(&fresh).Elem())
	d.checkQueue(at, &fresh)
	if len(d.problems) > 0 {
		return fmt.Errorf("%w: %s: %s", ErrDefinition, d.problems[0].Path, d.problems[0].Message)
	}
	*q = fresh
	return nil
}

var zeroUnits = regexp.MustCompile(`([hm])(0m)?0s$`)

// formatTime formats a duration without trailing zero units, such as 2m instead of 2m0s.
func formatTime(t time.Duration) string { return zeroUnits.ReplaceAllString(t.String(), "$1") }

// formatSize formats a positive number of bytes in the largest unit that divides it exactly, up to GiB.
func formatSize(n int64) string {
	i := min(bits.TrailingZeros64(uint64(n))/10, 3)
	return strconv.FormatInt(n>>(10*i), 10) + []string{"", "KiB", "MiB", "GiB"}[i]
}
