package wire

import "fmt"

// ExplainedError wraps a general error, such as [ErrUnavailable], but replaces its text with a specific cause. It is
// for cases in which the general text would mislead. For example, "NATS is not reachable" is wrong while a stream's
// replicas are merely catching up.
type ExplainedError struct{ kind, cause error }

// Explain returns an [ExplainedError] that matches the given error in [errors.Is], but has its own text. The text is
// formatted as by [fmt.Errorf].
func Explain(kind error, format string, args ...any) error {
	return &ExplainedError{kind: kind, cause: fmt.Errorf(format, args...)}
}

func (e *ExplainedError) Error() string { return e.cause.Error() }

// Unwrap lets errors.Is find both the general error and the specific cause.
func (e *ExplainedError) Unwrap() []error { return []error{e.kind, e.cause} }
