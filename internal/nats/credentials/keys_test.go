package credentials

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/fairlead/fairlead/config"
)

func applyOptions(t *testing.T, cfg config.NATS) (o nats.Options) {
	t.Helper()
	opts, err := Options(cfg)
	if err != nil {
		t.Fatal(err)
	}
	for _, opt := range opts {
		if err := opt(&o); err != nil {
			t.Fatal(err)
		}
	}
	return o
}

func TestFilesAsWindowsSavesThem(t *testing.T) {
	user, _ := nkeys.CreateUser()
	seed, _ := user.Seed()
	public, private, _ := ed25519.GenerateKey(nil)
	cert, _ := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	key, _ := x509.MarshalPKCS8PrivateKey(private)
	for name, encode := range map[string]func(string) string{
		"UTF-8":  func(s string) string { return "\ufeff" + s },
		"UTF-16": func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
	} {
		file := func(text string) string {
			path := filepath.Join(t.TempDir(), "secret")
			if err := os.WriteFile(path, []byte(encode(strings.ReplaceAll(text+"\n", "\n", "\r\n"))), 0o600); err != nil {
				t.Fatal(err)
			}
			return path
		}
		if _, got := applyOptions(t, config.NATS{User: "u", PasswordFile: file("word")}).UserInfo(); got != "word" {
			t.Errorf("%s: password %q", name, got)
		}
		if got := applyOptions(t, config.NATS{TokenFile: file("word")}).TokenHandler(); got != "word" {
			t.Errorf("%s: token %q", name, got)
		}
		creds := applyOptions(t, config.NATS{Creds: file("-----BEGIN NATS USER JWT-----\na.b.c\n------END NATS USER JWT------\n\n" +
			"-----BEGIN USER NKEY SEED-----\n" + string(seed) + "\n------END USER NKEY SEED------")})
		if jwt, err := creds.UserJWT(); jwt != "a.b.c" {
			t.Errorf("%s: JWT %q, %v", name, jwt, err)
		}
		for _, o := range []nats.Options{creds, applyOptions(t, config.NATS{NKey: file(string(seed))})} {
			if signature, err := o.SignatureCB([]byte("nonce")); user.Verify([]byte("nonce"), signature) != nil {
				t.Errorf("%s: a wrong signature (%v)", name, err)
			}
		}
		certFile := file(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})))
		keyFile := file(string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
		if _, err := applyOptions(t, config.NATS{TLS: &config.TLS{CA: certFile, Cert: certFile, Key: keyFile}}).TLSCertCB(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
