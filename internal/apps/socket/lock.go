package socket

import "github.com/fairlead/fairlead/internal/nats/headers"

// setLock validates and sets the job's lock name, which must already be decoded.
func (d *draft) setLock(name string) error {
	if err := headers.CheckLock(name); err != nil {
		return badRequest("%v", err)
	}
	d.Lock = name
	return nil
}

// readLock decodes the value of the Fairlead-Lock header, and sets it as the job's lock name.
func (d *draft) readLock(value string) error {
	name, err := headers.ParseLock(value)
	if err != nil {
		return badRequest("%v", err)
	}
	d.Lock = name
	return nil
}

func (d *draft) setLockLimit(value string) (err error) {
	if d.LockLimit, err = headers.ParseLockLimit(value); err != nil {
		return badRequest("%v", err)
	}
	d.hasLockLimit = true
	return nil
}

// checkLock returns an error if the job has a lock limit without a lock, or has a lock that its queue does not support.
func (d *draft) checkLock() error {
	switch {
	case d.Lock == "" && d.hasLockLimit:
		return badRequest("a lock limit needs a lock: add a lock, or remove the limit")
	case d.Lock == "":
		return nil
	case d.queue.OrderedKeys:
		return badRequest("queue %s has ordered_keys, so its jobs cannot have locks: leave the lock out, or use another queue", d.queue.Name)
	case d.queue.SingleActiveConsumer:
		return badRequest("queue %s has a single active consumer, so its jobs cannot have locks: leave the lock out, or use another queue", d.queue.Name)
	}
	return nil
}
