package outbox

import (
	"bytes"
	"fmt"
	"strconv"
)

// PostgreSQL stores a number such as 1e131071 in a few bytes, but returns all of its digits. A small payload can thus
// become a text that no agent accepts, or one beyond 1 GB, which makes the whole query fail.

// checkExpansion returns an error if the text that jsonb makes of data is too large for any job. data must have passed
// checkPayload.
func checkExpansion(data []byte) error {
	if size := minJSONBText(data); size > maxPayload {
		return fmt.Errorf("PostgreSQL would expand the payload to %d bytes or more, but the limit is %d: write numbers with large exponents as strings, "+
			"or store the data elsewhere", size, maxPayload)
	}
	return nil
}

// minJSONBText returns how many bytes PostgreSQL's text of the valid JSON in data has at least, if no field is repeated.
func minJSONBText(data []byte) (size int64) {
	for i, inString := 0, false; i < len(data); {
		length, printed := 1, int64(1)
		switch c := data[i]; {
		case c == '"':
			inString = !inString
		case c == '\\' && data[i+1] == 'u':
			length = len(`\u0000`)
		case c == '\\':
			length = len(`\n`)
		case inString:
		case c == ',', c == ':': // a space follows
			printed = 2
		case c <= ' ', c == '-': // zero loses its sign
			printed = 0
		case c >= '0' && c <= '9':
			length = len(data[i:]) - len(bytes.TrimLeft(data[i:], "0123456789.eE+-"))
			printed = decimalLength(data[i : i+length])
		}
		i, size = i+length, size+printed
	}
	return size
}

// decimalLength returns the length of a JSON number without a sign, once it is written without an exponent.
func decimalLength(number []byte) int64 {
	i := bytes.IndexAny(number, "eE")
	if i < 0 {
		return int64(len(number))
	}
	exponent, _ := strconv.ParseInt(string(number[i+1:]), 10, 32) // checkPayload has limited it
	whole, fraction, _ := bytes.Cut(number[:i], []byte("."))
	scale := int64(len(fraction)) - exponent
	length := int64(1)
	if significant := len(bytes.TrimLeft(bytes.Join([][]byte{whole, fraction}, nil), "0")); significant > 0 {
		length = max(int64(significant)-scale, 1)
	}
	if scale > 0 {
		length += int64(len(".")) + scale
	}
	return length
}

// textBytes returns the SQL for the length of a jsonb column's text. The result is null if the column's numbers alone are
// too long for any job. PostgreSQL finds that out without building the text, and stops counting at the limit.
//
// Only very large and very small numbers can be much longer than their input. The search ends at a depth of 1000,
// because it would overflow the stack for some values that PostgreSQL can store.
func textBytes(column string) string {
	return fmt.Sprintf(`case when not exists (
		select from (
			select sum(octet_length(number::text)) over (rows unbounded preceding) as digits
			from jsonb_path_query(%[1]s, 'strict $.**{0 to 1000} ? (@ > 1e20 || @ < 1e-20 && (@ > -1e-20 || @ < -1e20))') as number
		) as numbers where digits > %[2]d
	) then octet_length(%[1]s::text)::bigint end`, column, maxPayload)
}
