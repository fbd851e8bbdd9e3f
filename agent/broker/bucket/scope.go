package bucket

import (
	"maps"
	"slices"
	"strings"
)

// scope is the part of the bucket that is watched: everything but the two-token keys of one family, a key's first token.
type scope struct {
	skipped    string // "": none
	except     string // a key of that family that is watched all the same
	generation int    // tells a watch that it is out of date
}

func (s scope) covers(key string) bool {
	family, rest, two := strings.Cut(key, ".")
	return !two || family != s.skipped || key == s.except || strings.Contains(rest, ".")
}

// filters returns the scope as patterns that do not overlap. Patterns cannot exclude, so the other families are listed.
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

// SkipSiblings stops watching the keys that differ from a two-token key only in the second token; "" watches everything again. The mirror
// keeps what it last saw of them. A write that begins after the call returns only when the new watch has caught up.
//
// Meanwhile, other two-token keys are current only if somebody has subscribed to or written a key with the same first token.
func (b *Bucket) SkipSiblings(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.scope.skipped, _, _ = strings.Cut(key, ".")
	b.scope.except = key
	b.rescopeLocked()
}

// includeLocked makes sure that the family of a key, or of a prefix, is watched.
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

func (b *Bucket) rescopeLocked() {
	b.scope.generation++
	b.seen = 0
	b.reopen()
}
