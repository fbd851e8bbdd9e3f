package bucket

import (
	"maps"
	"slices"
	"strings"
)

// scope describes which keys of the bucket are watched. A key consists of dot-separated tokens, and its first token is
// called its family. A scope covers every key, except that it can skip the keys of one family that have exactly two
// tokens, such as all keys that match "a.*".
type scope struct {
	skipped    string // the skipped family; "" if there is none
	except     string // a key of that family that is watched anyway
	generation int    // grows with each change, so that an outdated watch can be recognized
}

func (s scope) covers(key string) bool {
	family, rest, two := strings.Cut(key, ".")
	return !two || family != s.skipped || key == s.except || strings.Contains(rest, ".")
}

// filters returns non-overlapping key patterns with which to watch the scope. A pattern cannot exclude keys. So to skip
// one family (the keys with one first token), the result has a pattern for each of the other given families.
func (s scope) filters(families map[string]bool) []string {
	if s.skipped == "" {
		return []string{">"}
	}
	list := []string{"*", "*.*.>"}
	if strings.Count(s.except, ".") == 1 {
		list = append(list, s.except)
	}
	for _, family := range slices.Sorted(maps.Keys(families)) {
		if family != s.skipped {
			list = append(list, family+".*")
		}
	}
	return list
}

// SkipSiblings narrows the watch, so that it ignores the siblings of the given key. The key has two dot-separated
// tokens, and its siblings differ from it only in the second token. For "a.b", the watch skips "a.c" but still covers
// "a.b". An empty key makes the watch cover everything again.
//
// The cache keeps the last known values of the skipped keys. A write that begins after this call returns only when the
// new watch has caught up.
//
// The narrowed watch also affects other keys with two tokens, such as "x.y". It keeps such a key current only if this
// Bucket has subscribed to or written a key with the same first token.
func (b *Bucket) SkipSiblings(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.scope.skipped, _, _ = strings.Cut(key, ".")
	b.scope.except = key
	b.rescopeLocked()
}

// includeLocked makes sure that the watch covers the keys with the same first token as the given key or prefix, even
// while other keys are skipped. It reopens the watch if that changes the watch's filters.
func (b *Bucket) includeLocked(key string) {
	family, _, two := strings.Cut(key, ".")
	if !two || b.families[family] {
		return
	}
	b.families[family] = true
	if b.scope.skipped != "" {
		b.rescopeLocked()
	}
}

// rescopeLocked reopens the watch after the set of watched keys has changed, and makes writers wait for the new watch.
func (b *Bucket) rescopeLocked() {
	b.scope.generation++
	b.seen = 0
	b.reopen()
}
