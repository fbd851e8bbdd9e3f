package deadletters

import (
	"encoding/json"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/fairlead/fairlead/internal/base/selection"
)

// errorMember starts the last JSON member of a record that has an error. It cannot occur inside a JSON string, where
// quotes are escaped.
const errorMember = `,"error":`

// parseRecord decodes the JSON of a dead letter's failure record. ok is false if text is not a valid record.
//
// The error text is most of a record, and a filter decodes every record. So the error is decoded with gjson, which is
// several times as fast as encoding/json. A record that does not end with its error is left to encoding/json.
func parseRecord(text string) (r record, ok bool) {
	if head, tail, found := strings.Cut(text, errorMember); found {
		quoted, closed := strings.CutSuffix(tail, "}")
		if closed && strings.HasPrefix(quoted, `"`) && gjson.Valid(quoted) && json.Unmarshal([]byte(head+"}"), &r) == nil {
			r.Error = gjson.Parse(quoted).Str
			return r, true
		}
	}
	r = record{}
	err := json.Unmarshal([]byte(text), &r)
	return r, err == nil
}

// withFirstLine cuts the error in a failure record's JSON text after its first line, so that a long traceback need not
// be decoded. It returns text unchanged if the error cannot be cut at its first line break.
func withFirstLine(text string) string {
	head, quoted, _ := strings.Cut(text, errorMember)
	line, _, found := strings.Cut(quoted, `\n`)
	if line += `"`; !found || !strings.HasSuffix(quoted, `"}`) || !gjson.Valid(line) || selection.FirstLine(gjson.Parse(line).Str) == "" {
		return text
	}
	return head + errorMember + line + "}"
}
