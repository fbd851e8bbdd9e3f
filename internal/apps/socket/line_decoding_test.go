package socket

import (
	"fmt"
	"reflect"
	"testing"
	"unicode/utf8"
)

// A line means the same to decodeLine as to encoding/json, and gets the same error.
func FuzzPlainLine(f *testing.F) {
	for _, line := range []string{
		`{"data":"x","priority":1,"key":"a"}`, `{ "data" : {"a":[1,"}\\"]} , "id":null }`, `{"d\u0061ta":"\n","data":-1e3}`,
		`{"data":true,"cost":01}`, `{"data":"x"} x`, `{"Data":"x"}`, "{\"data\":\"\t\"}", `{}`, `null`, `{"data":"x","data":null}`,
		`{"data":"\ud800","content_type":"\udc00"}`, `{"data":{"a":1,"a":2}}`, `{"content-type":"a","Content_Type":"b","content_type":null}`,
		`{"headers":{"a":1},"headers":{"b":null}}`, `{"locklimit":2}`, `{"plan_optional":"yes"}`,
	} {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		if !utf8.Valid(line) {
			return
		}
		var want lineFields
		wantErr := decodeStrict(line, &want)
		if got, err := decodeLine(line); fmt.Sprint(err) != fmt.Sprint(wantErr) || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v, %v, and by encoding/json %+v, %v", got, err, want, wantErr)
		}
	})
}

func TestThePayloadOfALineIsNotCopied(t *testing.T) {
	line := []byte(`{"data":"x","headers":{"a":"b"}}`)
	m, err := decodeLine(line)
	if err != nil || string(m.Data) != `"x"` || &m.Data[0] != &line[len(`{"data":`)] {
		t.Errorf("the payload %s is not the line's own memory (%v)", m.Data, err)
	}
}
