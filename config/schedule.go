package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

func checkJobKind(kind string) error {
	const most = 128
	if len(kind) > most {
		return fmt.Errorf("the value has %d bytes, but the limit for a job's kind is %d", len(kind), most)
	}
	return nil
}

func checkLockName(name string) error {
	const most = 256
	if len(name) > most {
		return fmt.Errorf("the value has %d bytes, but the limit for a lock is %d", len(name), most)
	}
	return nil
}

// checkScheduleLock reports a problem if a schedule's lock settings would make the queue refuse its jobs.
func (d *decoder) checkScheduleLock(at string, q *Queue, s Schedule) {
	d.check(s.LockLimit > 0 && s.Lock == "" && d.isValid(at+".lock"), at+".lock_limit", "this setting needs a lock: add lock, or remove lock_limit")
	d.check(s.Lock != "" && q.OrderedKeys, at+".lock", "a lock cannot be combined with ordered_keys: remove the lock, or use another queue")
	d.check(s.Lock != "" && q.SingleActiveConsumer, at+".lock", "a lock cannot be combined with single_active_consumer: remove the lock, or use another queue")
}

// checkScheduleHeaders reports a problem if a schedule's application headers are duplicated, reserved or too large. A
// publish would refuse such headers.
func (d *decoder) checkScheduleHeaders(at string, headers *map[string]string) {
	if headers == nil {
		return
	}
	const most = 8 << 10
	size, seen := 0, map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(*headers)) {
		lower := strings.ToLower(name)
		d.check(seen[lower], join(at, name), "this header is given twice, with different capitalisation: remove one of the two")
		d.check(lower == "traceparent" || lower == "tracestate", join(at, name), "this name is reserved for tracing: use another name")
		seen[lower] = true
		size += len(name) + len((*headers)[name])
	}
	d.check(size > most, at, "the headers have %d bytes in total, but the limit is %d: put the rest into the schedule's data", size, most)
}
