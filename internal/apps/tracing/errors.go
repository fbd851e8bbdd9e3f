package tracing

import "errors"

// ErrEnvironment is wrapped by the error of FromEnvironment if a tracing variable has an invalid value. No Tracer is
// created.
var ErrEnvironment = errors.New("an environment variable for tracing is invalid")
