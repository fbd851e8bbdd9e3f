package selection

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/payload"
	"github.com/fairlead/fairlead/internal/base/taskpayload"
)

// maxNesting is how many levels of escapes a search undoes. A string in JSON can hold further JSON.
const maxNesting = 3

// Outcome is the result of a search in one payload.
type Outcome uint8

// The values of Outcome.
const (
	Absent     Outcome = iota
	Present            // the payload has the text
	Unsearched         // there is no payload, or a part of it cannot be decoded and the rest lacks the text
)

// CheckText returns an error if a search cannot use the text.
func CheckText(text string) error {
	switch {
	case strings.TrimSpace(text) == "":
		return errors.New(`the "contains" filter is empty: give a text to search for, or leave the filter out`)
	case len(text) > api.MaxContains:
		return fmt.Errorf(`the "contains" filter has %d bytes, but the limit is %d`, len(text), api.MaxContains)
	case !utf8.ValidString(text):
		return errors.New(`the "contains" filter is not valid UTF-8`)
	}
	return nil
}

// Text searches payloads for one text. It is safe for concurrent use.
type Text struct {
	typed     []byte
	unescaped []byte // for a text that was copied from a JSON payload, with its escapes
}

// NewText returns a search for the given text.
func NewText(text string) Text {
	return Text{typed: fold([]byte(text)), unescaped: fold(unescape([]byte(text)))}
}

// In searches a payload as a worker would get it. It ignores case, and sees through gzip and JSON's escapes. Of a
// framework's task, it searches only the arguments.
func (t Text) In(data []byte) Outcome {
	if bytes.HasPrefix(data, []byte("\x1f\x8b\x08")) { // the app has compressed it, and has not said so
		var err error
		if data, err = payload.Expand(data, 0); err != nil {
			return Unsearched
		}
	}
	parts, complete := taskpayload.Arguments(data)
	for _, part := range parts {
		if t.isIn(part) {
			return Present
		}
	}
	if !complete {
		return Unsearched
	}
	return Absent
}

func (t Text) isIn(data []byte) bool {
	if !looksLikeJSON(data) {
		return bytes.Contains(fold(data), t.typed)
	}
	// The escapes themselves are never searched, or the number 2013 would be found in every \u2013.
	for range maxNesting {
		data = unescape(data)
		if folded := fold(data); bytes.Contains(folded, t.typed) || !bytes.Equal(t.typed, t.unescaped) && bytes.Contains(folded, t.unescaped) {
			return true
		}
		if !bytes.Contains(data, []byte(`\u`)) && !bytes.Contains(data, []byte(`\"`)) && !bytes.Contains(data, []byte(`\/`)) {
			break
		}
	}
	return false
}

// looksLikeJSON also accepts JSON's dialects, such as one value a line, or Python's NaN.
func looksLikeJSON(data []byte) bool {
	data = bytes.TrimLeft(data, " \t\r\n\ufeff")
	return len(data) > 0 && strings.IndexByte(`{["`, data[0]) >= 0
}

// fold returns a copy of text in which the spellings that differ only in case are equal. It keeps invalid UTF-8. For
// text that is mostly ASCII, it is several times as fast as bytes.ToLower.
func fold(text []byte) []byte {
	folded := make([]byte, 0, len(text))
	for i := 0; i < len(text); {
		if c := text[i]; c < utf8.RuneSelf {
			if c-'A' <= 'Z'-'A' {
				c += 'a' - 'A'
			}
			folded, i = append(folded, c), i+1
			continue
		}
		r, size := utf8.DecodeRune(text[i:])
		switch r = unicode.ToLower(unicode.ToUpper(r)); {
		case size == 1:
			folded = append(folded, text[i])
		case r == 'ß':
			folded = append(folded, "ss"...)
		default:
			folded = utf8.AppendRune(folded, r)
		}
		i += size
	}
	return folded
}

// unescape replaces JSON's escapes, and leaves everything else. Unlike a decoder, it keeps the punctuation, so a search
// for "order":17 works. It returns text itself if that has no backslash.
func unescape(text []byte) []byte {
	if bytes.IndexByte(text, '\\') < 0 {
		return text
	}
	plain := make([]byte, 0, len(text))
	for {
		at := bytes.IndexByte(text, '\\')
		if at < 0 {
			return append(plain, text...)
		}
		r, size := readEscape(text[at:])
		if utf16.IsSurrogate(r) {
			if low, more := readEscape(text[at+size:]); utf16.IsSurrogate(low) {
				r, size = utf16.DecodeRune(r, low), size+more
			}
		}
		plain, text = utf8.AppendRune(append(plain, text[:at]...), r), text[at+size:]
	}
}

// readEscape returns the character and the length of the escape with which text begins. Anything else counts as a
// backslash of one byte.
func readEscape(text []byte) (r rune, size int) {
	const letters, meanings, unicodeSize = `"\/bfnrt`, "\"\\/\b\f\n\r\t", len(`\u0000`)
	if len(text) < 2 || text[0] != '\\' {
		return '\\', 1
	}
	if i := strings.IndexByte(letters, text[1]); i >= 0 {
		return rune(meanings[i]), 2
	}
	if text[1] == 'u' && len(text) >= unicodeSize {
		if code, err := strconv.ParseUint(string(text[2:unicodeSize]), 16, 16); err == nil {
			return rune(code), unicodeSize
		}
	}
	return '\\', 1
}
