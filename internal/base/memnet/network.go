package memnet

import (
	"net"
	"sync"
)

// Network maps addresses to in-memory dial functions. The zero value is empty. It is safe for concurrent use.
type Network struct {
	dialers sync.Map // address -> func() (net.Conn, error)
}

// Handle registers dial as the function that connects to address, and replaces any earlier one.
func (n *Network) Handle(address string, dial func() (net.Conn, error)) {
	n.dialers.Store(address, dial)
}

// Dial connects to an address. It returns [ErrRefused] if no function is registered for it.
func (n *Network) Dial(address string) (net.Conn, error) {
	dial, ok := n.dialers.Load(address)
	if !ok {
		return nil, ErrRefused
	}
	return dial.(func() (net.Conn, error))()
}
