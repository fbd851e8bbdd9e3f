package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// encodeTyped returns value as JSON. It decodes the JSON as the receiver will, so that the sender gets the error.
func encodeTyped[T any](value T, decode func([]byte) (T, error)) ([]byte, error) {
	data, err := json.Marshal(&value) // a pointer, so that a MarshalJSON method with a pointer receiver is used
	if err == nil {
		_, err = decode(data)
	}
	return data, err
}

// decodeRequired decodes and validates a T. It refuses null where encoding/json would leave a zero value or a nil
// pointer in silence.
func decodeRequired[T any](data []byte) (value T, err error) {
	t := reflect.TypeFor[T]()
	nullable := t.Size() == 0 || slices.Contains([]reflect.Kind{reflect.Slice, reflect.Map, reflect.Interface}, t.Kind())
	if isNull(data) && !nullable {
		return value, fmt.Errorf("expected %s, got null", t)
	}
	if err := json.Unmarshal(data, &value); err != nil {
		return value, withFieldName[T](data, err)
	}
	for _, receiver := range []any{&value, value} { // T may be a pointer itself
		if v, ok := receiver.(interface{ Validate() error }); ok {
			err = v.Validate()
			break
		}
	}
	return value, err
}

// decodePayload is like decodeRequired, but a T that holds nothing, or anything, also takes an empty payload. A schedule
// without data publishes one.
func decodePayload[T any](data []byte) (T, error) {
	if t := reflect.TypeFor[T](); len(data) == 0 && (t.Size() == 0 || t.Kind() == reflect.Interface) {
		data = []byte("null")
	}
	return decodeRequired[T](data)
}

// decodeOptional is like decodeRequired, but allows a nil pointer.
func decodeOptional[T any](data []byte) (none T, err error) {
	if isNull(data) && reflect.TypeFor[T]().Kind() == reflect.Pointer {
		return none, nil
	}
	return decodeRequired[T](data)
}

func isNull(data []byte) bool { return string(bytes.TrimSpace(data)) == "null" }

// withFieldName adds the name of the top-level field that causes a decoding error. encoding/json omits the name if the
// error comes from an UnmarshalJSON method, such as that of time.Time.
func withFieldName[T any](data []byte, err error) error {
	var fields map[string]json.RawMessage
	if _, named := errors.AsType[*json.UnmarshalTypeError](err); named || json.Unmarshal(data, &fields) != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		alone, _ := json.Marshal(map[string]json.RawMessage{name: fields[name]}) // the value is valid JSON
		if again := json.Unmarshal(alone, new(T)); again != nil && again.Error() == err.Error() {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return err
}
