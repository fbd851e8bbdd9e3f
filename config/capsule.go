package config

import (
	"reflect"
	"sync"
)

// The values of Capsule.Order, which sets the order in which a capsule serves its queues.
const (
	OrderStrict = "strict"
	OrderTurns  = "turns"
)

// NewCapsule returns a capsule with the given name and queues, and the defaults for all other settings. It does not
// validate its arguments.
func NewCapsule(name string, queues ...string) Capsule {
	c := defaultCapsule()
	c.Name, c.Queues, c.FollowsSlots = name, queues, true
	return c
}

var defaultCapsule = sync.OnceValue(func() (c Capsule) {
	newDecoder("", 0, nil).set(value{Node: *root.defaultNode.Content[0]}, "", root.child("capsules"), reflect.ValueOf(&c).Elem())
	return c
})
