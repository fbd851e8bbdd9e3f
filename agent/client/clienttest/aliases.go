// Package clienttest forwards to [github.com/fairlead/fairlead/client/clienttest], for tests that use its original
// import path.
package clienttest

import (
	"testing"

	"github.com/fairlead/fairlead/client/clienttest"
)

// Aliases of the types in client/clienttest.
type (
	Agent   = clienttest.Agent
	Message = clienttest.Message
)

// New calls [clienttest.New].
func New(tb testing.TB) *Agent {
	tb.Helper()
	return clienttest.New(tb)
}

// Start calls [clienttest.Start].
func Start(path string) (*Agent, error) { return clienttest.Start(path) }
