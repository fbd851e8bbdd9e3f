package socket

import (
	"reflect"
	"testing"
	"unicode/utf8"
)

// A line that the fast path takes means the same to encoding/json.
func FuzzPlainLine(f *testing.F) {
	for _, line := range []string{
		`{"data":"x","priority":1,"key":"a"}`, `{ "data" : {"a":[1,"}\\"]} , "id":null }`, `{"d\u0061ta":"\n","data":-1e3}`,
		`{"data":true,"cost":01}`, `{"data":"x"} x`, `{"Data":"x"}`, "{\"data\":\"\t\"}", `{}`,
	} {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		var fast, slow lineFields
		if !utf8.Valid(line) || !fast.readSimple(line) {
			return
		}
		if err := decodeStrict(line, &slow); err != nil || !reflect.DeepEqual(fast, slow) {
			t.Errorf("%+v, and by encoding/json %+v, %v", fast, slow, err)
		}
	})
}
