package credentials

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/config"
)

func TestASecretInPlaceOfAPathIsNotRepeated(t *testing.T) {
	t.Setenv("CERT", "a certificate")
	t.Setenv("PW", "HUNTER2")
	for value, want := range map[string]string{
		"HUNTER2":                      "write env:PW",
		"env:HUNTER2":                  "write env:PW",
		"env:hunter2!":                 "not set",
		"hunter2!":                     "env:NAME",
		"/hunter2":                     "no such file",
		"/hunter2/base64==":            "no such file",
		strings.Repeat("hunter2", 100): "too long",
	} {
		for setting, cfg := range map[string]config.NATS{
			"nats.creds": {Creds: value}, "nats.nkey": {NKey: value}, "nats.token_file": {TokenFile: value},
			"nats.password_file": {User: "u", PasswordFile: value},
			"nats.tls.key":       {TLS: &config.TLS{Cert: "env:CERT", Key: value}},
			"nats.tls":           {TLS: &config.TLS{Cert: value, Key: "env:CERT"}},
		} {
			_, err := Options(cfg)
			if !errors.Is(err, ErrFile) {
				t.Fatalf("%s: %v", setting, err)
			}
			if text := err.Error(); strings.Contains(strings.ToLower(text), "hunter2") || !strings.Contains(text, want) || !strings.Contains(text, setting) {
				t.Errorf("%s: %.200s, want %q", setting, text, want)
			}
		}
	}
}

func TestAMissingFileInAnExistingFolderIsNamed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	t.Setenv("TOKEN_FILE", path)
	if _, err := Options(config.NATS{TokenFile: path}); err == nil || !strings.Contains(err.Error(), path) || strings.Contains(err.Error(), "env:") {
		t.Error(err)
	}
}
