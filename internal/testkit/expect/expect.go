// Package expect compares a test's result with the value that it should have. A difference fails the test, which goes on.
package expect

import (
	"math"
	"reflect"
	"testing"
)

// Equal fails the test unless got and want are deeply equal. The argument what names the value in the report.
func Equal[T any](t testing.TB, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

// Near is like [Equal] for numbers, but tolerates errors of rounding.
func Near(t testing.TB, what string, got, want float64) {
	t.Helper()
	if math.IsNaN(got) || math.Abs(got-want) > 1e-6*math.Abs(want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
