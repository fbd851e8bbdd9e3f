package delivery

import (
	"strings"
	"testing"
)

// token returns one token as a string.
func (t tokenCodec) token(id uint64) string { return string(t.append(nil, id)) }

func TestTokensRoundTrip(t *testing.T) {
	m := tokenCodec("aa-")
	for _, id := range []uint64{chunkIDs, chunkIDs + 1, 1 << 32, 1 << 61} {
		if got, ok := m.parse(m.token(id)); !ok || got != id {
			t.Errorf("parse(token(%d)) = %d, %v", id, got, ok)
		}
	}
}

func TestOnlyOurTokensAreKnown(t *testing.T) {
	m, other := tokenCodec("aa-"), tokenCodec("bb-")
	good := m.token(123456)
	if _, ok := m.parse(good); !ok {
		t.Fatalf("our own token %q is unknown", good)
	}
	for _, bad := range []string{
		"", "-", string(m), other.token(123456), strings.ToUpper(good), good + " ", " " + good, good + "\x00",
		string(m) + "0" + good[len(string(m)):], string(m) + "+1", string(m) + "-1", string(m) + "zzzzzzzzzzzzz",
		string(m) + strings.Repeat("z", 5000), string(m) + "1_0", string(m) + "é",
	} {
		if id, ok := m.parse(bad); ok {
			t.Errorf("parse(%.40q) = %d, want none", bad, id)
		}
	}
}

func TestTokensNeedNoEscapes(t *testing.T) {
	for _, c := range tokenCodec("aa-").token(1 << 50) {
		if !strings.ContainsRune("abcdefghijklmnopqrstuvwxyz0123456789-", c) {
			t.Errorf("%q in a token", c)
		}
	}
}

func FuzzTokenHasOneSpelling(f *testing.F) {
	m := tokenCodec("aa-")
	f.Add("1a2b")
	f.Add("01")
	f.Fuzz(func(t *testing.T, digits string) {
		token := string(m) + digits
		number, _, _ := strings.Cut(token, ".") // the reference behind it is another's to read
		if id, ok := m.parse(token); ok && m.token(id) != number {
			t.Errorf("%q and %q are both token %d", token, m.token(id), id)
		}
	})
}
