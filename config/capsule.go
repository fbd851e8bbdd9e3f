package config

import (
	"reflect"
	"sync"
)

// In which order a capsule serves its queues: see Capsule.Order.
const (
	OrderStrict = "strict"
	OrderTurns  = "turns"
)

// NewCapsule returns the capsule of which a file says only the name and the queues. It does not check them.
func NewCapsule(name string, queues ...string) Capsule {
	c := defaultCapsule()
	c.Name, c.Queues, c.FollowsSlots = name, queues, true
	return c
}

var defaultCapsule = sync.OnceValue(func() (c Capsule) {
	newDecoder("", 0, nil).set(value{Node: *root.defaultNode.Content[0]}, "", root.child("capsules"), reflect.ValueOf(&c).Elem())
	return c
})
