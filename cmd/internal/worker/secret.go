package worker

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
)

// maxSecret is the most bytes of a secret. It keeps the header within what web servers accept.
const maxSecret = 1000

// validSecret matches text that HTML, JSON and URLs leave unescaped, so that one replacement finds it in any page.
var validSecret = regexp.MustCompile(fmt.Sprintf(`^[A-Za-z0-9_-]{16,%d}$`, maxSecret))

// Secret shows an app's handler that a request comes from its worker.
type Secret struct{ text string }

// ParseSecret checks a secret. Its error names source, and never the text.
func ParseSecret(source, text string) (Secret, error) {
	if text = strings.TrimSpace(text); !validSecret.MatchString(text) {
		return Secret{}, fmt.Errorf("the secret in %s must have 16 to %d of the characters A-Z a-z 0-9 _ -: make one with \"openssl rand -hex 16\"", source, maxSecret)
	}
	return Secret{text}, nil
}

// ReadSecret returns the secret in a file.
func ReadSecret(path string) (Secret, error) {
	file, err := os.Open(path)
	if err != nil {
		return Secret{}, fmt.Errorf("the secret cannot be read: %w", err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, 2*maxSecret))
	if err != nil {
		return Secret{}, fmt.Errorf("the secret cannot be read: %w", err)
	}
	return ParseSecret(path, string(text))
}

// hide replaces the secret in text. Debug pages echo a request's headers.
func (s Secret) hide(text string) string { return strings.ReplaceAll(text, s.text, "[secret]") }

// hideInStart is like hide for the start of a longer text, which may end within the secret.
func (s Secret) hideInStart(start []byte) string {
	text := bytes.ReplaceAll(start, []byte(s.text), []byte("[secret]"))
	return string(text[:max(len(text)-len(s.text), 0)])
}
