package socket

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/fairlead/fairlead/agent/api"
)

func utf16Of(t *testing.T, text string, order unicode.Endianness, mark unicode.BOMPolicy) string {
	t.Helper()
	wide, err := unicode.UTF16(order, mark).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return wide
}

func TestABatchMayBeUTF16(t *testing.T) {
	want := slices.Repeat([]string{"Zoë", "\u0a0a 😀"}, 3000) // U+0A0A has the byte of a line feed, and the batch takes several reads
	text := `{"data":"` + strings.Join(want, "\"}\r\n{\"data\":\"") + `"}`
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		r := newRig(t)
		a := r.call("POST", batchPath, utf16Of(t, text, order, unicode.UseBOM))
		var got []string
		for _, p := range r.stored() {
			got = append(got, string(p.Data))
		}
		if !slices.Equal(got, want) || strings.Count(a.body, "\n") != len(want) {
			t.Errorf("%d of %d jobs are stored: %.200s", len(got), len(want), a.body)
		}
	}
}

func TestUTF16IsRefusedLikeUTF8(t *testing.T) {
	for cause, body := range map[string]string{
		"UTF-16 without a byte order mark": utf16Of(t, `{"data":"a"}`, unicode.LittleEndian, unicode.IgnoreBOM),
		string(api.CodePayloadTooLarge):    utf16Of(t, `{"data":"`+strings.Repeat("a", 2*lineOverhead)+`"}`, unicode.LittleEndian, unicode.UseBOM),
		"not valid UTF-8":                  "\xff",
	} {
		r := newRig(t)
		if a := r.call("POST", batchPath, body); !strings.Contains(a.body, cause) || len(r.stored()) > 0 {
			t.Errorf("the answer does not say %q: %.200s", cause, a.body)
		}
	}
}
