package fairshare

import (
	"strconv"
	"strings"
)

// Weight is a tenant's relative share, in thousandths. A tenant with Weight 3000 gets three turns for each turn of a
// tenant with Weight 1000.
//
// Valid weights range from 1 (0.001) to [MaxWeight] (1000). This package treats any other value except [Free] as [One],
// including zero, so that a corrupt weight cannot stall or favour a tenant. Callers should check weights from external
// input with [Weight.Valid], and count the invalid ones.
type Weight int32

const (
	// One is the default weight.
	One Weight = 1000
	// MinWeight is the smallest valid weight, one thousandth.
	MinWeight Weight = 1
	// MaxWeight is the largest valid weight, one thousand.
	MaxWeight Weight = 1_000_000
	// Free is a special weight for which [Picker.Serve] and [Picker.Charge] charge nothing. If all turns are free,
	// tenants are served in the arrival order of their jobs. [Picker.ChargeCost] and [TimePicker] treat Free as [One].
	Free Weight = -1 << 31
)

// Valid reports whether w lies in [MinWeight, MaxWeight].
func (w Weight) Valid() bool { return w >= MinWeight && w <= MaxWeight }

// ParseWeight parses a decimal number from 0.001 to 1000, and reports whether it is valid. It truncates digits after
// the third decimal, which programs often produce by division. It does not parse a float, because that would round.
func ParseWeight(s string) (w Weight, ok bool) {
	whole, decimals, dotted := strings.Cut(s, ".")
	if whole == "" || dotted && decimals == "" {
		return 0, false
	}
	decimals = strings.TrimRight(decimals, "0") + "000"
	n, err := strconv.ParseUint(whole+decimals[:3], 10, 31)
	rest := strings.Trim(decimals[3:], "0")
	if w = Weight(n); err != nil || !w.Valid() || strings.Trim(rest, "0123456789") != "" || w == MaxWeight && rest != "" {
		return 0, false
	}
	return w, true
}

// String formats the weight as a decimal number that [ParseWeight] accepts, such as 3 or 0.5.
func (w Weight) String() string {
	return strconv.FormatFloat(float64(w)/1000, 'f', -1, 64)
}

// orOne returns w if it is valid, and One otherwise.
func (w Weight) orOne() Weight {
	if w.Valid() {
		return w
	}
	return One
}
