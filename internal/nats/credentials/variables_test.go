package credentials

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/fairlead/fairlead/config"
)

func TestEveryCredentialFromTheEnvironment(t *testing.T) {
	user, _ := nkeys.CreateUser()
	seed, _ := user.Seed()
	public, private, _ := ed25519.GenerateKey(nil)
	cert, _ := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	key, _ := x509.MarshalPKCS8PrivateKey(private)
	t.Setenv("WORD", "word\n")
	t.Setenv("EMPTY", "")
	t.Setenv("SEED", string(seed))
	t.Setenv("CREDS", "-----BEGIN NATS USER JWT-----\na.b.c\n------END NATS USER JWT------\n\n-----BEGIN USER NKEY SEED-----\n"+string(seed)+"\n------END USER NKEY SEED------")
	t.Setenv("CERT", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})))
	t.Setenv("KEY", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))

	if _, got := applyOptions(t, config.NATS{User: "u", PasswordFile: "env:WORD"}).UserInfo(); got != "word" {
		t.Errorf("password %q", got)
	}
	if got := applyOptions(t, config.NATS{TokenFile: "env:WORD"}).TokenHandler(); got != "word" {
		t.Errorf("token %q", got)
	}
	creds := applyOptions(t, config.NATS{Creds: "env:CREDS"})
	if jwt, err := creds.UserJWT(); jwt != "a.b.c" {
		t.Errorf("JWT %q, %v", jwt, err)
	}
	for _, o := range []nats.Options{creds, applyOptions(t, config.NATS{NKey: "env:SEED"})} {
		if signature, err := o.SignatureCB([]byte("nonce")); user.Verify([]byte("nonce"), signature) != nil {
			t.Errorf("a wrong signature (%v)", err)
		}
	}
	if _, err := applyOptions(t, config.NATS{TLS: &config.TLS{CA: "env:CERT", Cert: "env:CERT", Key: "env:KEY"}}).TLSCertCB(); err != nil {
		t.Error(err)
	}
	for _, cfg := range []config.NATS{{Creds: "env:EMPTY"}, {TLS: &config.TLS{CA: "env:EMPTY"}}} {
		if _, err := Options(cfg); !errors.Is(err, ErrFile) || !strings.Contains(err.Error(), `"EMPTY" is not set`) {
			t.Errorf("an empty variable: %v", err)
		}
	}
}
