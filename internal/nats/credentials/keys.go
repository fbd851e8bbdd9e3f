package credentials

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/fairlead/fairlead/config"
)

// The nats.go options that take paths read the files byte for byte, and fail on a byte order mark. The options in this
// file use the decoded text instead.

// withCreds returns an option that authenticates with the JWT and the seed in a NATS credentials file. The callback
// must return the file's contents.
func withCreds(text func() string) nats.Option {
	jwt := func() (string, error) { return nkeys.ParseDecoratedJWT([]byte(text() + "\n")) }
	return nats.UserJWT(jwt, func(nonce []byte) ([]byte, error) {
		pair, err := nkeys.ParseDecoratedNKey([]byte(text() + "\n"))
		if err != nil {
			return nil, fmt.Errorf("nats.creds: %w", err)
		}
		defer pair.Wipe()
		return pair.Sign(nonce)
	})
}

// withSeed returns an option that authenticates with the user's NKey seed in text.
func withSeed(text string) (nats.Option, error) {
	pair, err := nkeys.ParseDecoratedUserNKey([]byte(text + "\n"))
	if err != nil {
		return nil, err
	}
	public, err := pair.PublicKey()
	return nats.Nkey(public, pair.Sign), err
}

// certificateOptions returns the options for the client certificate and the CA in t. They read the PEM files again for
// each connection attempt.
func certificateOptions(t *config.TLS) (opts []nats.Option) {
	var own nats.TLSCertHandler
	var roots nats.RootCAsHandler
	if t.Cert != "" {
		own = func() (tls.Certificate, error) { return readKeyPair(t.Cert, t.Key) }
	}
	if t.CA != "" {
		roots = func() (*x509.CertPool, error) { return readRoots(t.CA) }
	}
	if own != nil || roots != nil {
		opts = append(opts, nats.ClientTLSConfig(own, roots))
	}
	return opts
}

func readKeyPair(certPath, keyPath string) (tls.Certificate, error) {
	cert, certErr := readPEM(certPath)
	key, keyErr := readPEM(keyPath)
	if err := errors.Join(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

func readRoots(path string) (*x509.CertPool, error) {
	text, err := readPEM(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("failed to parse %s: the file contains no certificate in PEM format", path)
	}
	return pool, nil
}
