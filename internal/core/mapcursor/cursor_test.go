package mapcursor

import "testing"

func TestKeysThatStayComeOnceWhileTheMapGrows(t *testing.T) {
	const n = 5000
	m, seen := map[int]bool{}, map[int]int{}
	for key := range n {
		m[key] = true
	}
	c := Over(m)
	for key, ok := c.Next(); ok; key, ok = c.Next() {
		if !m[key] {
			t.Fatalf("%d came after it was deleted", key)
		}
		seen[key]++
		if key < n {
			m[key+n], m[key+2*n] = true, true
			delete(m, key|1)
		}
	}
	for key := 0; key < n; key += 2 {
		if seen[key] != 1 {
			t.Fatalf("%d came %d times", key, seen[key])
		}
	}
	if _, ok := c.Next(); ok {
		t.Error("a key came after the end")
	}
}

func TestANilMapHasNoKeys(t *testing.T) {
	if key, ok := Over(map[string]int(nil)).Next(); ok {
		t.Errorf("got %q", key)
	}
}
