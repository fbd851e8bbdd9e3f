package dbtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/testport"
)

// writeCertificate writes name.crt, which signs itself and is valid for the given address, and name.key.
func writeCertificate(t *testing.T, name, address string) (certificate, key string) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.ParseIP(address)}, IsCA: true, BasicConstraintsValid: true}
	template.Subject.CommonName = filepath.Base(name)
	signed, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	check(t, err)
	encoded, err := x509.MarshalPKCS8PrivateKey(private)
	check(t, err)
	check(t, os.WriteFile(name+".crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}), 0o644))
	check(t, os.WriteFile(name+".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded}), 0o600))
	if os.Geteuid() == 0 {
		check(t, os.Chown(name+".key", nobody, nobody))
	}
	return name + ".crt", name + ".key"
}

func TestTheRelayChecksTheServerAsTheAppDoes(t *testing.T) {
	t.Parallel()
	dir := socketDir(t)
	check(t, os.Chmod(dir, 0o755))
	root, serverKey := writeCertificate(t, filepath.Join(dir, "server"), "127.0.0.1")
	other, otherKey := writeCertificate(t, filepath.Join(dir, "app"), "127.0.0.2")
	port := fmt.Sprint(testport.Reserve(t))
	d := newDatabase(t, outbox.Postgres)
	d.exec("checkpoint")
	crash(d.server.process)
	d.server.port = port
	d.server.settings = []string{"-h", "127.0.0.1", "-p", port, "--ssl=on", "--ssl_cert_file=" + root, "--ssl_key_file=" + serverKey, "--ssl_ca_file=" + other}
	check(t, os.WriteFile(filepath.Join(d.server.dir, "data/pg_hba.conf"), []byte("local all all trust\nhostssl all all 127.0.0.1/32 trust\n"), 0o600))
	d.server.start()

	for _, c := range []struct{ name, address, variable, failure string }{
		{"Heroku", "127.0.0.1:%s/postgres", "PGSSLMODE=no-verify", ""},
		{"Prisma's root", "127.0.0.1:%s/postgres?sslaccept=strict&sslcert=" + root, "", ""},
		{"Prisma's wrong root", "127.0.0.1:%s/postgres?sslaccept=strict&sslcert=" + other, "", "unknown authority"},
		{"Prisma without a root", "127.0.0.1:%s/postgres?sslmode=require&sslaccept=strict", "", "unknown authority"},
		{"a client's certificate", "127.0.0.1:%s/postgres?sslcertmode=require&sslcert=" + other, "PGSSLKEY=" + otherKey, ""},
		{"a public certificate of another host", "localhost:%s/postgres?sslmode=verify-ca", "SSL_CERT_FILE=" + root, "verifies the host name"},
		{"a list of revocations", "127.0.0.1:%s/postgres?sslcrl=revoked.pem", "", "cannot honour sslcrl"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := startRelayingAgent(t, "postgres://app@"+strings.Replace(c.address, "%s", port, 1), "", strings.Fields(c.variable)...)
			status := a.awaitStatus("the relay has tried", func(s *api.AgentStatus) bool { return s.Outbox.Working || s.Outbox.Error != "" })
			if got := status.Outbox.Error; !strings.Contains(got, c.failure) || c.failure == "" && got != "" {
				t.Errorf("the relay's error is %q, want %q", got, c.failure)
			}
			a.end(syscall.SIGTERM)
		})
	}
}
