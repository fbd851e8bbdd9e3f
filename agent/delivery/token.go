package delivery

import (
	"strconv"
	"strings"
)

// tokenCodec formats and parses the delivery tokens of this agent process. Its value is the prefix of all those tokens:
// the id of this run of the agent, and a dash. The delivery id follows in base 36, and only its canonical spelling is
// valid.
type tokenCodec string

// append appends the token prefix and the delivery id to dst.
func (t tokenCodec) append(dst []byte, id uint64) []byte {
	dst = append(dst, t...)
	return strconv.AppendUint(dst, id, 36)
}

// parse returns the delivery id in a token that this codec produced, or false for any other string. It ignores the job
// reference that follows the id; see splitToken.
func (t tokenCodec) parse(token string) (uint64, bool) {
	token, _, _ = strings.Cut(token, ".")
	digits, ok := strings.CutPrefix(token, string(t))
	id, err := strconv.ParseUint(digits, 36, 64)
	return id, ok && err == nil && id > 0 && strconv.FormatUint(id, 36) == digits
}

// splitToken splits a token from any agent into the agent's incarnation id (boot) and the reference to the job. ok is
// false if the token is malformed.
func splitToken(token string) (boot, reference string, ok bool) {
	boot, rest, ok := strings.Cut(token, "-")
	i := strings.IndexByte(rest, '.')
	if !ok || i <= 0 {
		return "", "", false
	}
	return boot, rest[i:], true
}
