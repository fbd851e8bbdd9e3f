package selection

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/payload"
	"github.com/fairlead/fairlead/internal/base/taskpayload"
)

const (
	// maxNesting is how many levels of escapes a search undoes. A string in JSON can hold further JSON.
	maxNesting = 3
	// MaxExpanded is the size in bytes beyond which a compressed payload is not searched.
	MaxExpanded = 8 << 20
	// smallPayload is the size in bytes up to which payloads are searched in parallel.
	smallPayload = 256 << 10
	// foldChunk is about how many bytes of a payload are folded at a time.
	foldChunk = 32 << 10
)

// largeSearch lets a process search one large payload at a time, because that takes several copies of the payload.
var largeSearch sync.Mutex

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
	unescaped []byte // for a text that was copied from a JSON payload, with its escapes; nil if it has none
}

// NewText returns a search for the given text.
func NewText(text string) Text {
	t := Text{typed: appendFolded(nil, []byte(text))}
	if strings.Contains(text, `\`) {
		t.unescaped = appendFolded(nil, appendUnescaped(nil, []byte(text)))
	}
	return t
}

// In searches a payload as a worker would get it. It ignores case and Unicode's normal forms, and sees through gzip and
// JSON's escapes. Of a framework's task, it searches only the arguments. It can wait for another search.
func (t Text) In(data []byte) Outcome { return t.search(data, func([]byte) {}) }

// search is like [Text.In], and calls found with the decoded part of the payload that has the text.
func (t Text) search(data []byte, found func(part []byte)) Outcome {
	if len(data) <= smallPayload {
		if outcome, tooLarge := t.within(data, smallPayload, found); !tooLarge {
			return outcome
		}
	}
	largeSearch.Lock()
	defer largeSearch.Unlock()
	outcome, _ := t.within(data, MaxExpanded, found)
	return outcome
}

// within is like search, but expands nothing beyond limit bytes. tooLarge is true if that has left the search undecided.
func (t Text) within(data []byte, limit int64, found func(part []byte)) (_ Outcome, tooLarge bool) {
	for i := 0; i < 2 && payload.IsCompressed(data); i++ { // the app may have compressed it before the agent did
		var err error
		if data, err = payload.Expand(data, limit); err != nil {
			return Unsearched, errors.Is(err, payload.ErrTooLarge)
		}
	}
	parts, complete, err := taskpayload.Arguments(data, limit)
	for _, part := range parts {
		if decoded, ok := t.decodeUntilFound(part); ok {
			found(decoded)
			return Present, false
		}
	}
	if !complete || err != nil {
		return Unsearched, err != nil
	}
	return Absent, false
}

// decodeUntilFound reports whether data has the text, and returns data with as many levels of escapes undone as that took.
func (t Text) decodeUntilFound(data []byte) (decoded []byte, found bool) {
	if !looksLikeJSON(data) {
		return data, containsFolded(data, t.typed, nil)
	}
	// The escapes themselves are never searched, or the number 2013 would be found in every \u2013.
	var buffer []byte
	for range maxNesting {
		if bytes.IndexByte(data, '\\') >= 0 {
			data = appendUnescaped(slices.Grow(buffer[:0], len(data)), data) // from the second level on, this works in place
			buffer = data
		}
		if containsFolded(data, t.typed, t.unescaped) {
			return data, true
		}
		if !bytes.Contains(data, []byte(`\u`)) && !bytes.Contains(data, []byte(`\"`)) && !bytes.Contains(data, []byte(`\/`)) {
			break
		}
	}
	return nil, false
}

// containsFolded reports whether the folded data has one of two folded texts. The second may be nil.
func containsFolded(data, text, other []byte) bool {
	var folded []byte
	for len(data) > 0 {
		end := min(foldChunk, len(data))
		for end < len(data) && data[end] >= utf8.RuneSelf { // no character combines with an ASCII one that follows it
			end++
		}
		overlap := folded[max(len(folded)-max(len(text), len(other)), 0):]
		folded = appendFolded(append(folded[:0], overlap...), data[:end])
		if bytes.Contains(folded, text) || other != nil && bytes.Contains(folded, other) {
			return true
		}
		data = data[end:]
	}
	return false
}

// looksLikeJSON also accepts JSON's dialects, such as one value a line, or Python's NaN.
func looksLikeJSON(data []byte) bool {
	data = bytes.TrimLeft(data, " \t\r\n\ufeff")
	return len(data) > 0 && strings.IndexByte(`{["`, data[0]) >= 0
}

// appendFolded appends a form of text in which the spellings that differ only in case or in their normal form are equal. It
// keeps invalid UTF-8. For text that is mostly ASCII, it is several times as fast as bytes.ToLower.
func appendFolded(folded, text []byte) []byte {
	folded = slices.Grow(folded, len(text))
	for i, start, isNormal := 0, len(folded), false; i < len(text); {
		if c := text[i]; c < utf8.RuneSelf {
			if c-'A' <= 'Z'-'A' {
				c += 'a' - 'A'
			}
			folded, i = append(folded, c), i+1
			continue
		}
		if !isNormal { // text that is all ASCII never gets here
			folded, text, i, isNormal = folded[:start], norm.NFC.Bytes(text), 0, true
			continue
		}
		r, size := utf8.DecodeRune(text[i:])
		switch r = foldCase(r); {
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

func foldCase(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }

// appendUnescaped appends text to plain with JSON's escapes replaced. Unlike a decoder, it keeps the punctuation, so a
// search for "order":17 works. No escape is shorter than its character, so plain may be text[:0].
func appendUnescaped(plain, text []byte) []byte {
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
