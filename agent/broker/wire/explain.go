package wire

import "fmt"

// ExplainedError wraps a general error, such as [ErrUnavailable], but its text names only the specific cause. The
// general error's text would mislead: for example, NATS is reachable while a stream's replicas are catching up.
type ExplainedError struct{ kind, cause error }

// Explain returns an [ExplainedError] that matches kind in [errors.Is]. Its text is formatted as by [fmt.Errorf].
func Explain(kind error, format string, args ...any) error {
	return &ExplainedError{kind: kind, cause: fmt.Errorf(format, args...)}
}

func (e *ExplainedError) Error() string { return e.cause.Error() }

// Unwrap lets errors.Is find both the kind and the cause.
func (e *ExplainedError) Unwrap() []error { return []error{e.kind, e.cause} }
