package parse

import (
	"errors"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/fairshare"
)

// maxText is the maximum input length in bytes for the slow parsing paths. It limits the cost of their exact
// arithmetic.
const maxText = 128

// unsigned matches a decimal number: 12, 1_000, .5, 1e+06.
const unsigned = `(?:[0-9]+(?:_[0-9]+)*(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][-+]?[0-9]{1,3})?`

var (
	decimalForm = regexp.MustCompile(`^[-+]?` + unsigned + `$`)
	commaForm   = regexp.MustCompile(`^[-+]?[0-9.]+,[0-9]`)
	groupedForm = regexp.MustCompile(`^[-+]?[1-9][0-9]{0,2}(?:(?:,[0-9]{3}){2,}|(?:[ '’][0-9]{3})+)$`)
	pointedForm = regexp.MustCompile(`^[-+]?[1-9][0-9]{0,2}(\.[0-9]{3})+$`)
	separators  = strings.NewReplacer("_", "", ",", "", " ", "", "'", "", "’", "")

	errComma = errors.New("a comma can mean decimals or thousands: write 1.5 or 1500")
	errPoint = errors.New("the point can mean decimals or thousands: write the number without it")

	errRounded = errors.New("the number may have been rounded: write all its digits")
)

// normalizeSpace trims s, and replaces each run of white space, including no-break spaces, with one space. It returns
// "" for text longer than maxText, which every parser then rejects.
func normalizeSpace(s string) string {
	if len(s) > maxText {
		return ""
	}
	return strings.Join(strings.Fields(s), " ")
}

// parseDecimal parses a decimal number without rounding. It returns errComma for an ambiguous comma, and syntaxErr for
// other invalid text.
func parseDecimal(s string, syntaxErr error) (*big.Rat, error) {
	if decimalForm.MatchString(s) || groupedForm.MatchString(s) {
		if n, ok := new(big.Rat).SetString(separators.Replace(s)); ok {
			return n, nil
		}
	}
	if commaForm.MatchString(s) {
		return nil, errComma
	}
	return nil, syntaxErr
}

// parseQuantity is like parseDecimal, but accepts the suffixes k (thousand) and M (million). It rejects a point that
// could be a thousands separator, as in 1.000.
func parseQuantity(s string, syntaxErr error) (*big.Rat, error) {
	if pointedForm.MatchString(s) {
		return nil, errPoint
	}
	factor := int64(1)
	switch {
	case strings.HasSuffix(s, "k"), strings.HasSuffix(s, "K"):
		factor, s = 1e3, s[:len(s)-1]
	case strings.HasSuffix(s, "M"):
		factor, s = 1e6, s[:len(s)-1]
	}
	n, err := parseDecimal(s, syntaxErr)
	if err != nil {
		return nil, err
	}
	return multiply(n, factor), nil
}

func multiply(n *big.Rat, factor int64) *big.Rat {
	return new(big.Rat).Mul(n, big.NewRat(factor, 1))
}

// truncate returns the integer part of n. It returns [ErrRange] on overflow, or if a non-zero n would become zero,
// because zero often means "no limit".
func truncate(n *big.Rat) (int64, error) {
	whole := new(big.Int).Quo(n.Num(), n.Denom())
	if !whole.IsInt64() || whole.Sign() != n.Sign() {
		return 0, ErrRange
	}
	return whole.Int64(), nil
}

// Int reads a whole number: 1000, 1_000, 1e3, 1000.0, 1k.
func Int(s string) (int64, error) {
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		return n, nil
	}
	const malformed = syntaxError("a whole number")
	n, err := parseQuantity(normalizeSpace(s), malformed)
	if err != nil {
		return 0, err
	}
	if !n.IsInt() {
		return 0, malformed
	}
	return truncate(n)
}

// Sequence reads a sequence number: 17, 1_000, 17.0. It refuses 1.8e15 and 1k, because a rounded number would name another job.
func Sequence(s string) (uint64, error) {
	s = normalizeSpace(s)
	if n, err := strconv.ParseUint(s, 10, 64); err == nil {
		return n, nil
	}
	n, err := Int(s)
	switch {
	case err != nil:
		return 0, err
	case n < 0:
		return 0, ErrRange
	case strings.ContainsAny(s, "eEkKM"):
		return 0, errRounded
	}
	return uint64(n), nil
}

// Float reads a finite number: 0.15, .15, 1.5e-1, 15%.
func Float(s string) (float64, error) {
	digits, percent := strings.CutSuffix(normalizeSpace(s), "%")
	n, err := parseDecimal(strings.TrimSpace(digits), syntaxError("a number such as 3 or 0.5"))
	if err != nil {
		return 0, err
	}
	if percent {
		n.Quo(n, big.NewRat(100, 1))
	}
	f, _ := n.Float64()
	if math.IsInf(f, 0) {
		return 0, ErrRange
	}
	return f, nil
}

// Weight reads a weight from 0.001 to 1000, and drops decimals after the third.
func Weight(s string) (fairshare.Weight, error) {
	if w, ok := fairshare.ParseWeight(s); ok {
		return w, nil
	}
	n, err := parseDecimal(normalizeSpace(s), syntaxError("a weight such as 3 or 0.5"))
	if err != nil {
		return 0, err
	}
	n = multiply(n, int64(fairshare.One))
	if n.Sign() <= 0 || n.Cmp(big.NewRat(int64(fairshare.MaxWeight), 1)) > 0 {
		return 0, ErrRange
	}
	thousandths, err := truncate(n)
	return fairshare.Weight(thousandths), err
}

// Bool reads true, yes, on or 1, and false, no, off or 0, in any case.
func Bool(s string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(s)) {
	case "true", "yes", "on", "1":
		return true, nil
	case "false", "no", "off", "0":
		return false, nil
	}
	return false, syntaxError("true or false")
}

// Switch is like [Bool], but also accepts Go's t and f. It is used for flags and query parameters.
func Switch(s string) (bool, error) {
	if on, err := strconv.ParseBool(s); err == nil {
		return on, nil
	}
	return Bool(s)
}
