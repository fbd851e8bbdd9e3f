package command

import (
	"strings"
	"testing"
)

func TestErrorsEscapeInvisibleCharacters(t *testing.T) {
	const odd = "a\u202e\x1b[2Jb"
	for _, args := range [][]string{{"status", "--" + odd}, {"validate", "--config", odd}, {"replay", odd}, {"status", "--socket", "/no/" + odd}} {
		s := newShell(t, nil)
		if code, said := s.run(args...), s.errs.String(); code == 0 || strings.ContainsAny(said, "\u202e\x1b") || !strings.Contains(said, `\u202e`) {
			t.Errorf("%q: exit code %d, %q", args, code, said)
		}
	}
}

func TestErrorsDoNotRepeatSecrets(t *testing.T) {
	const address = "nats://app:hunter2@127.0.0.1:port"
	for _, args := range [][]string{{"status", "--socket", address}, {"run", "--dev", "--listen", address}, {"validate", "--config", address}, {"status", address}} {
		s := newShell(t, nil)
		if code, said := s.run(args...), s.errs.String(); code == 0 || strings.Contains(said, "hunter2") {
			t.Errorf("%q: exit code %d, %q", args, code, said)
		}
	}
	s := newShell(t, nil)
	s.env["OTEL_EXPORTER_OTLP_ENDPOINT"], s.env["OTEL_EXPORTER_OTLP_CLIENT_KEY"] = "http://127.0.0.1:1", "-----BEGIN PRIVATE KEY-----\nhunter2"
	s.mustRun(exitConfig, "run", "--dev", "--no-dashboard")
	if said := s.errs.String(); strings.Contains(said, "hunter2") || !strings.Contains(said, "CLIENT_KEY") {
		t.Error(said)
	}
}
