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

// ErrDefinition is wrapped by Queue.UnmarshalJSON when the JSON is not a
// usable queue definition. The queue is left as it was.
var ErrDefinition = errors.New("config: not a usable queue definition")

// MarshalJSON writes the definition with the keys of the YAML file: every
// value, times as text with units, sizes in bytes. Equal definitions give
// equal bytes.
func (q Queue) MarshalJSON() ([]byte, error) {
	data, err := json.Marshal(root.child("queues").storedValue(reflect.ValueOf(q)))
	if err == nil && q.AppCancelSingle {
		data = fmt.Appendf(bytes.TrimSuffix(data, []byte("}")), ",%q:true}", storedCancelSingle)
	}
	return data, err
}

// storedCancelSingle is the key under which app_cancel: single is stored. It leaves app_cancel a boolean, which older agents can
// read. They name the unknown key in a warning, and follow their own configuration.
const storedCancelSingle = "app_cancel_single"

// storedValue returns what encoding/json makes the stored form of.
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
			val := v.FieldByIndex(f.Index)
			if q, ok := v.Interface().(Queue); ok && f.key == "priority_levels" && len(q.LevelNames) > 0 {
				val = reflect.ValueOf(q.LevelNames)
			}
			if len(f.defaultNode.Content) > 0 || !val.IsZero() {
				text, _ := json.Marshal(f.storedValue(val)) // cannot fail: texts, numbers and what is made of them
				b = fmt.Appendf(b, "%q:%s,", f.key, text)
			}
		}
		return json.RawMessage(append(bytes.TrimSuffix(b, []byte(",")), '}'))
	}
	return v.Interface()
}

var notASCII = regexp.MustCompile(`[^\x00-\x7e]`)

// UnmarshalJSON reads what MarshalJSON wrote, under the same rules as the YAML
// file: absent keys get their defaults, and an unusable definition is an error
// that wraps ErrDefinition and leaves q as it was. Two rules differ: nothing is
// expanded, and unknown keys are passed over, because they come from an agent
// of a newer version.
func (q *Queue) UnmarshalJSON(data []byte) error {
	if !json.Valid(data) || !bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		return fmt.Errorf("%w: it is not a JSON object", ErrDefinition)
	}
	// JSON is YAML but for some characters, which YAML wants escaped.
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

// formatTime writes 2m and 720h, where String says 2m0s and 720h0m0s.
func formatTime(t time.Duration) string { return zeroUnits.ReplaceAllString(t.String(), "$1") }

// formatSize writes a size above 0 with the largest unit that it is a multiple of.
func formatSize(n int64) string {
	i := min(bits.TrailingZeros64(uint64(n))/10, 3)
	return strconv.FormatInt(n>>(10*i), 10) + []string{"", "KiB", "MiB", "GiB"}[i]
}
