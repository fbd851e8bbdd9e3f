package wire

import "fmt"

// ExplainedError is an error of a general kind, such as [ErrUnavailable], whose text names only the specific cause. The text of the
// kind would mislead: NATS is reachable, for example, while a stream's replicas are catching up.
type ExplainedError struct{ kind, cause error }

// Explain returns an [ExplainedError]. The format and its arguments are those of [fmt.Errorf].
func Explain(kind error, format string, args ...any) error {
	return &ExplainedError{kind: kind, cause: fmt.Errorf(format, args...)}
}

func (e *ExplainedError) Error() string { return e.cause.Error() }

// Unwrap lets errors.Is find both the kind and the cause.
func (e *ExplainedError) Unwrap() []error { return []error{e.kind, e.cause} }
