package parse

import "errors"

var (
	// ErrSyntax matches errors about text that does not resemble the kind of value
	// at all. They only give examples, so callers may replace them with their own.
	ErrSyntax = errors.New("not a valid value")
	// ErrRange says that a value is well-formed, but too large or too small.
	ErrRange = errors.New("it is out of range")
)

// syntaxError lists what would be right.
type syntaxError string

func (e syntaxError) Error() string        { return "write " + string(e) }
func (e syntaxError) Is(target error) bool { return target == ErrSyntax }

// Cause returns what an error says beyond "malformed" or "out of range", or ""
// if it says nothing more. It is for callers that state the form and range themselves.
func Cause(err error) string {
	if err == nil || errors.Is(err, ErrSyntax) || errors.Is(err, ErrRange) {
		return ""
	}
	return err.Error()
}

// Detail returns the same text as [Cause], but in parentheses and after a
// space, for callers that put it after "is not valid".
func Detail(err error) string {
	if Cause(err) == "" {
		return ""
	}
	return " (" + err.Error() + ")"
}
