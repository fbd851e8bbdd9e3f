package delivery

import (
	"strconv"
	"strings"
)

// tokenCodec makes tokens and reads them. It is what the tokens of this run of the agent begin with: its name and a dash. Then comes the delivery's
// number in base 36; there is exactly one spelling of each.
type tokenCodec string

// append appends the token of the delivery with this number.
func (t tokenCodec) append(dst []byte, id uint64) []byte {
	dst = append(dst, t...)
	return strconv.AppendUint(dst, id, 36)
}

// parse returns the number in a token of this book. It is false for everything that append has not made. What follows the number is
// not looked at: see split.
func (t tokenCodec) parse(token string) (uint64, bool) {
	token, _, _ = strings.Cut(token, ".")
	digits, ok := strings.CutPrefix(token, string(t))
	id, err := strconv.ParseUint(digits, 36, 64)
	return id, ok && err == nil && id > 0 && strconv.FormatUint(id, 36) == digits
}

// splitToken separates a token of any agent into the agent's part and the message's reference.
func splitToken(token string) (boot, reference string, ok bool) {
	boot, rest, ok := strings.Cut(token, "-")
	i := strings.IndexByte(rest, '.')
	if !ok || i <= 0 {
		return "", "", false
	}
	return boot, rest[i:], true
}
