// Package activefakes tells the Go client which fake agents are running, so that a unit test does not reach a real
// agent. A fake cannot set FAIRLEAD_SOCKET instead, because parallel tests share the environment.
package activefakes

import (
	"errors"
	"os"
	"sync"
)

// ErrAmbiguous means that a call could be meant for any of several fakes. Nothing was sent.
var ErrAmbiguous = errors.New("client: several fake agents are running: use client.New(agent.Socket), pass that client to a job definition's WithClient, or set FAIRLEAD_SOCKET")

// fakes maps the socket of each fake to the value that FAIRLEAD_SOCKET had when the fake started.
var fakes sync.Map

// Add registers the socket of a fake until remove is called.
func Add(socket string) (remove func()) {
	fakes.Store(socket, os.Getenv("FAIRLEAD_SOCKET"))
	return func() { fakes.Delete(socket) }
}

// Resolve returns the socket to use, given the value of FAIRLEAD_SOCKET and the path in it. A running fake replaces that
// path, unless the test has chosen an agent: the path belongs to a fake, or the variable has changed since the fake started.
func Resolve(address, path string) (string, error) {
	if _, isFake := fakes.Load(path); isFake {
		return path, nil
	}
	found := 0
	for socket, addressAtStart := range fakes.Range {
		if addressAtStart == address {
			path = socket.(string)
			found++
		}
	}
	if found > 1 {
		return "", ErrAmbiguous
	}
	return path, nil
}
