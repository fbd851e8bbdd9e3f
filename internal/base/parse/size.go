package parse

import (
	"fmt"
	"regexp"
	"strings"
)

// sizeForm captures the number, the unit's prefix, and the i that makes it binary.
var sizeForm = regexp.MustCompile(`^(.*?) ?(?:([kmgt])(i)?)?(?:b|bytes?)?$`)

// Size reads a number of bytes: 1024, 512B, 64MiB, 64Mi, "1.5 GiB". It refuses
// 64MB and 64M, which NATS, Docker and Kubernetes do not agree on.
func Size(s string) (int64, error) {
	const malformed = syntaxError("a size in bytes, or with one of the units KiB, MiB, GiB, TiB")
	m := sizeForm.FindStringSubmatch(strings.ToLower(normalizeSpace(s))) // matches every text of one line
	digits, prefix, binary := m[1], strings.ToUpper(m[2]), m[3] != ""
	n, err := parseDecimal(digits, malformed)
	switch {
	case err != nil:
		return 0, err
	case prefix == "" && pointedForm.MatchString(digits):
		return 0, errPoint
	case prefix == "" && !n.IsInt():
		return 0, malformed
	case prefix == "":
		return truncate(n)
	case !binary:
		return 0, fmt.Errorf("%[1]s and %[1]sB can mean powers of 1000 or of 1024: write %[2]s%[1]siB, or the number of bytes", prefix, digits)
	}
	return truncate(multiply(n, 1<<(10*(1+strings.Index("KMGT", prefix)))))
}
