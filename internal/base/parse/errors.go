package parse

import "errors"

var (
	// ErrSyntax matches the errors for text that does not resemble the expected kind of value at all. Their messages
	// only give examples of valid input, so callers may replace them.
	ErrSyntax = errors.New("not a valid value")
	// ErrRange says that a value is well-formed, but too large or too small.
	ErrRange = errors.New("it is out of range")
)

// syntaxError is an error that matches [ErrSyntax]. Its text describes the expected input.
type syntaxError string

func (e syntaxError) Error() string        { return "write " + string(e) }
func (e syntaxError) Is(target error) bool { return target == ErrSyntax }

// Cause returns the message of err, or "" if err is nil or only reports a syntax or range error. It is for callers
// whose own message already states the expected format and range.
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
