package bucket

import (
	"maps"
	"slices"
	"strings"
)

// scope describes which keys of the bucket are watched. It covers every key except the two-token keys of one skipped
// family. A key's family is its first token.
type scope struct {
	skipped    string // the skipped family; "" if there is none
	except     string // a key of that family that is watched anyway
	generation int    // grows with each change, so that an outdated watch can be recognized
}

func (s scope) covers(key string) bool {
	family, rest, two := strings.Cut(key, ".")
	return !two || family != s.skipped || key == s.except || strings.Contains(rest, ".")
}

// filters returns non-overlapping key patterns that cover the scope. A pattern cannot exclude keys, so the result lists
// each of the given families except the skipped one.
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

// SkipSiblings stops watching the keys that differ from the two-token key only in their second token. For "a.b", it
// skips "a.c" but still watches "a.b". An empty key resumes watching everything. The cache keeps the last known values
// of the skipped keys. A write that begins after this call returns only when the new watch has caught up.
//
// While keys are skipped, any other two-token key is kept current only if this Bucket has subscribed to or written a
// key with the same first token.
func (b *Bucket) SkipSiblings(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.scope.skipped, _, _ = strings.Cut(key, ".")
	b.scope.except = key
	b.rescopeLocked()
}

// includeLocked adds the first token of a key or prefix to the watched families. It reopens the watch if that changes
// the watch's filters.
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
