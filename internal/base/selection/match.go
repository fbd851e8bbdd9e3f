package selection

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/fairlead/fairlead/agent/api"
)

// matchContext is how many characters a match shows on each side.
const matchContext = 40

// Around returns the place at which [Text.In] finds the text, or nil if it finds none. The result is part of the payload.
// Of several places, it prefers one where the text is a whole word or number.
func (t Text) Around(data []byte) (match *api.Match) {
	t.search(data, func(part []byte) { match = t.locate(norm.NFC.Bytes(part)) })
	return match
}

// locate cuts the match out of data, which must be in the normal form NFC.
func (t Text) locate(data []byte) *api.Match {
	folded, text := appendFolded(nil, data), t.typed
	if t.unescaped != nil && !bytes.Contains(folded, text) {
		text = t.unescaped
	}
	at := indexOfWord(folded, text)
	if at < 0 {
		return nil
	}
	start := unfoldedLength(data, at)
	end := start + unfoldedLength(data[start:], len(text))
	from, to := start, end
	for range matchContext {
		_, before := utf8.DecodeLastRune(data[:from])
		_, after := utf8.DecodeRune(data[to:])
		from, to = from-before, to+after
	}
	show := func(part []byte) string { return strings.ToValidUTF8(string(part), "\ufffd") }
	match := &api.Match{Before: show(data[from:start]), Text: show(data[start:end]), After: show(data[end:to])}
	if from > 0 {
		match.Before = "…" + match.Before
	}
	if to < len(data) {
		match.After += "…"
	}
	return match
}

// indexOfWord returns the first place of text in data with no letter or digit beside it, or else its first place, or -1.
func indexOfWord(data, text []byte) int {
	inWord := func(r rune, _ int) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	for from := 0; from < len(data); {
		i := bytes.Index(data[from:], text)
		if i < 0 {
			break
		}
		start, end := from+i, from+i+len(text)
		if !inWord(utf8.DecodeLastRune(data[:start])) && !inWord(utf8.DecodeRune(data[end:])) {
			return start
		}
		from = max(end, start+1)
	}
	return bytes.Index(data, text)
}

// unfoldedLength returns how many bytes of data appendFolded turns into the given number of bytes.
func unfoldedLength(data []byte, folded int) (n int) {
	for folded > 0 && n < len(data) {
		r, size := utf8.DecodeRune(data[n:])
		if n += size; size > 1 {
			size = utf8.RuneLen(foldCase(r)) // "ss" is as long as "ß"
		}
		folded -= size
	}
	return n
}
