package taskoutput

import (
	"strconv"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestWithoutArguments(t *testing.T) {
	const (
		arguments = `"args":["tulip",{"a":"}"}],"kwargs":{"password":"tulip"},`
		call      = `"task":"app.sign_in","queue":"default","priority":0,"run_after":null,"enqueued_at":"2030-01-02T03:04:05+00:00"}`
	)
	packed := func(text string) string { return `{"python_json":` + strconv.Quote(text) + `}` }
	for _, value := range []string{`null`, `12345678901234567890.0`, `{"args":[1],"kwargs":{}}`, `"é\"\u00e9"`} {
		start := `{"return_value":` + value + `,`
		expect.Equal(t, value, string(WithoutArguments([]byte(start+arguments+call))), start+call)
	}
	for _, value := range []string{`NaN`, `Infinity`, `-Infinity`, `[NaN,"é"]`} {
		start := `{"return_value":` + value + `,`
		expect.Equal(t, value, string(WithoutArguments([]byte(packed(start+arguments+call)))), packed(start+call))
	}
	for _, other := range []string{
		``, `"kwargs"`, `["kwargs"]`, `{"args":[1],"kwargs":{}}`, `{"args":1,"kwargs":2,` + call, `{"result":{` + arguments + call + `}`,
		packed(`kwargs`), packed(`{"kwargs":`), `{"python_json":{"kwargs":{}}}`,
	} {
		expect.Equal(t, other, string(WithoutArguments([]byte(other))), other)
	}
}
