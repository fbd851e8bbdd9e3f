package names

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"
)

// MaxEncodedKey is the maximum length of a tenant's key, in bytes after encoding.
const MaxEncodedKey = 128

// Unkeyed is the subject token for the empty key.
const Unkeyed = "_"

// ErrInvalidKey means that a tenant's key is not valid UTF-8, or is too long after encoding. Nothing was sent.
var ErrInvalidKey = errors.New("invalid key")

// keyEscaper converts a URL-escaped string into a subject token. It starts escapes with = instead of %, and also
// escapes . and ~, which have or may get a special meaning in NATS.
var keyEscaper = strings.NewReplacer("%", "=", "+", "=20", ".", "=2E", "~", "=7E")

// isPlainKey reports whether a tenant's key can be used as a subject token without escaping. It is a fast path for
// encoding and decoding. That pays off because most keys need no escaping, and each job's key is decoded several times.
func isPlainKey(key string) bool {
	for _, c := range []byte(key) {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' && c != '_' {
			return false
		}
	}
	return key != "" && key != Unkeyed && len(key) <= MaxEncodedKey
}

// EncodeKey returns the subject token for a tenant's key. A-Z, a-z, 0-9, - and _ are unchanged, and every other byte
// becomes =XX in upper-case hex. The key "" becomes "_" and the key "_" becomes "=5F", so the token is never empty and
// no two keys share one. Errors wrap [ErrInvalidKey].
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

// DecodeKey returns the tenant's key that a subject token encodes. It returns false for any token that [EncodeKey]
// cannot produce, so two tokens never mean the same key.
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
