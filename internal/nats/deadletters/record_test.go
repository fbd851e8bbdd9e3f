package deadletters

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/base/selection"
)

func TestARecordIsReadAsEncodingJSONReadsIt(t *testing.T) {
	texts := []string{
		``, `{`, `[]`, `{"reason":"rejected","error":"cut`, `{"reason":"rejected","error":17}`, `{"attempts":"x","error":"e"}`,
		`{"reason":"rejected","error":"e","level":2}`, `{"reason":"rejected","error":"e","agent":"a"}`, `{"x":{"a":1,"error":"e"}}`,
		`{"reason":"rejected","error":"\ud83d\ude00"}`,
	}
	for _, why := range []string{"", "plain", "a\n\tb \"c\" \\ <&> é 😀 \u2028 \x00\x1b", `,"error":"inner"}`, "\xff"} {
		texts = append(texts, record{Reason: "rejected", Attempts: 2, Level: 1, EnqueuedAt: time.Unix(17, 0).UTC(), Agent: why, Error: why}.String())
	}
	for _, text := range texts {
		var want record
		err := json.Unmarshal([]byte(text), &want)
		if got, ok := parseRecord(text); ok != (err == nil) || ok && got != want {
			t.Errorf("%s: %+v, %v; want %+v, %v", text, got, ok, want, err)
		}
	}
}

func TestACutRecordKeepsItsFirstLine(t *testing.T) {
	for why, want := range map[string]string{
		"": "", "plain": "plain", "first\nsecond\nthird": "first", "é \"a\"\r\nb": "é \"a\"\r", "ends in \\\nb": "ends in \\",
		"C:\\new\nb": "C:\\new\nb", " \t\nfirst\nb": " \t\nfirst\nb",
	} {
		whole := record{Reason: "rejected", Attempts: 2, Agent: "a\nb", Error: why}
		got, ok := parseRecord(withFirstLine(whole.String()))
		if whole.Error = want; !ok || got != whole || selection.FirstLine(got.Error) != selection.FirstLine(why) {
			t.Errorf("%q: %+v, %v; want %+v", why, got, ok, whole)
		}
	}
}
