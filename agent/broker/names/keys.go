package names

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"
)

// MaxEncodedKey is the longest key, in bytes after encoding.
const MaxEncodedKey = 128

// Unkeyed stands for the key "" in a subject.
const Unkeyed = "_"

// ErrInvalidKey says that a key cannot be used: it is not valid UTF-8, or too long once encoded. Nothing was sent.
var ErrInvalidKey = errors.New("invalid key")

// keyEscaper turns the escapes of URLs into those of keys: % begins none, and . and ~ mean something to NATS, or may.
var keyEscaper = strings.NewReplacer("%", "=", "+", "=20", ".", "=2E", "~", "=7E")

// isPlainKey reports whether a key stands for itself. Most do, and each message has its key read several times.
func isPlainKey(key string) bool {
	for _, c := range []byte(key) {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' && c != '_' {
			return false
		}
	}
	return key != "" && key != Unkeyed && len(key) <= MaxEncodedKey
}

// EncodeKey returns the subject token for a tenant key: A-Z a-z 0-9 - _ stand for themselves, every other byte becomes
// =XX in upper-case hex. The key "" is "_" and the key "_" is "=5F", so that the mapping is injective and the token is
// never empty. Errors wrap [ErrInvalidKey].
func EncodeKey(key string) (string, error) {
	switch {
	case isPlainKey(key):
		return key, nil
	case key == "":
		return Unkeyed, nil
	case key == Unkeyed:
		return "=5F", nil
	}
	if !utf8.ValidString(key) {
		return "", fmt.Errorf("%w: the tenant's key is not valid UTF-8", ErrInvalidKey)
	}
	token := keyEscaper.Replace(url.QueryEscape(key))
	if len(token) > MaxEncodedKey {
		return "", fmt.Errorf("%w: the tenant's key has %d bytes after encoding, but the limit is %d. Use a shorter key, or a hash of the key", ErrInvalidKey, len(token), MaxEncodedKey)
	}
	return token, nil
}

// DecodeKey is the inverse of [EncodeKey]. It refuses every token that EncodeKey does not produce, so that two tokens
// never mean the same key.
func DecodeKey(token string) (string, bool) {
	switch {
	case isPlainKey(token):
		return token, true
	case token == Unkeyed:
		return "", true
	}
	key, err := url.PathUnescape(strings.ReplaceAll(token, "=", "%"))
	if err != nil {
		return "", false
	}
	if own, err := EncodeKey(key); err != nil || own != token {
		return "", false
	}
	return key, true
}
