package broker

import "github.com/nats-io/nats.go"

// embeddedServer has the methods of embedded.Server that a [Client] calls. A field of that concrete type would put the
// types of nats-server into this package's export data, which the compiler reads for every package that imports it.
type embeddedServer interface {
	nats.InProcessConnProvider
	URL() string
	Failure() error
	Shortage() (warning string, refuseJobs bool)
	NeedsRoom() bool
	Purgeable() uint64
	OnStuck(f func(error))
	Stop()
}
