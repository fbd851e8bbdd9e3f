package postgres

import (
	"cmp"
	"crypto/tls"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// Other drivers have their own ways to ask for a secure connection. Ignoring one would weaken the relay's connection, so
// this file either translates it for pgx, or refuses to connect.

// securityParameters lists the parameters that concern security, but that pgx does not know.
var securityParameters = strings.Fields(`ssl requiressl sslaccept ssl_min_protocol_version gssencmode requirepeer
	sslidentity sslcrl sslcrldir sslfactory sslhostnameverifier`)

// sslModes maps the values of the parameter ssl to sslmode. The empty mode leaves the default.
var sslModes = map[string]string{
	"true": "require", "1": "require", "require": "require", "no-verify": "no-verify", "verify-ca": "verify-ca", "verify-full": "verify-full",
	"": "", "false": "", "0": "", "disable": "", "allow": "", "prefer": "",
}

// concernsSecurity matches those of pgx's complaints about a URL that are a securityError.
var concernsSecurity = regexp.MustCompile(`^(failed to configure TLS|(invalid|unknown) (sslcertmode|channel_binding|require_auth))`)

// securityError says why the relay cannot connect as securely as its settings demand. It stops only the relay.
type securityError string

func (e securityError) Error() string { return string(e) }

// translateTLS returns the parameters that give pgx the meaning which the URL and the environment have for the app.
func (u *normalURL) translateTLS() (overrides []string) {
	set := func(name, value string) { overrides = append(overrides, name+"="+value) }
	mode := u.sslMode()
	root := cmp.Or(u.parameter("sslrootcert"), os.Getenv("PGSSLROOTCERT"))
	if certificate := u.parameter("sslcert"); certificate != "" && u.parameter("sslkey") == "" && os.Getenv("PGSSLKEY") == "" {
		home, _ := os.UserHomeDir() // without one, there is no default key
		_, isPrisma := u.others["sslaccept"]
		if key := filepath.Join(home, ".postgresql", "postgresql.key"); home != "" && !isPrisma && exists(key) {
			set("sslkey", url.PathEscape(key))
		} else if root == "" { // for Prisma, this is the server's root
			set("sslcert", "")
			set("sslkey", "")
			set("sslrootcert", findPrismaFile(certificate))
		}
	}
	switch accept, given := u.others["sslaccept"]; {
	case !given, mode == "disable":
	case accept != "accept_invalid_certs": // Prisma reads any other value as strict
		mode = "verify-full"
	case !strings.HasPrefix(mode, "verify-"):
		set("sslrootcert", "")
	}
	if mode == "no-verify" {
		mode = "require"
		set("sslrootcert", "") // with a root, that mode would verify
	}
	if mode != "" {
		set("sslmode", mode)
	}
	return overrides
}

// sslMode returns the mode that the URL or the environment asks for, or "" if that is left to pgx.
func (u *normalURL) sslMode() string {
	required := map[string]string{"1": "require"}
	mode := cmp.Or(u.parameter("sslmode"), sslModes[strings.ToLower(u.others["ssl"])], required[u.others["requiressl"]])
	if mode == "" && u.parameter("service") == "" && os.Getenv("PGSERVICE") == "" { // a service overrides the variables
		mode = cmp.Or(os.Getenv("PGSSLMODE"), required[os.Getenv("PGREQUIRESSL")])
	}
	return strings.ToLower(mode)
}

// findPrismaFile returns the escaped path of a file that a URL names. Prisma starts a relative path at its own folder.
func findPrismaFile(escaped string) string {
	if path, err := url.PathUnescape(escaped); err == nil && !filepath.IsAbs(path) && exists(filepath.Join("prisma", path)) {
		return url.PathEscape(filepath.Join("prisma", path))
	}
	return escaped
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// enforceSecurity applies the demands for which pgx has no parameter. It returns a securityError for one that it cannot meet.
func (u *normalURL) enforceSecurity(settings *pgconn.Config) error {
	configs := []*tls.Config{settings.TLSConfig}
	for _, fallback := range settings.Fallbacks {
		configs = append(configs, fallback.TLSConfig)
	}
	configs = slices.DeleteFunc(configs, func(c *tls.Config) bool { return c == nil })
	demand := func(name, variable string) string { return cmp.Or(u.others[name], os.Getenv(variable)) }
	for _, c := range configs {
		if strings.EqualFold(demand("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION"), "TLSv1.3") { // Go itself refuses what is below 1.2
			c.MinVersion = tls.VersionTLS13
		}
	}
	usesTLS := len(configs) > 0
	network, _ := pgconn.NetworkAddress(settings.Host, settings.Port)
	_, isKnownMode := sslModes[strings.ToLower(u.others["ssl"])]
	for _, c := range []struct {
		unmet        bool
		name, remedy string
	}{
		{usesTLS && !isKnownMode, "this value of ssl", "use sslmode"},
		{usesTLS && u.others["sslidentity"] != "", "sslidentity", "give the certificate and its key as PEM files, in sslcert and sslkey"},
		{usesTLS && demand("sslcrl", "PGSSLCRL") != "", "sslcrl or PGSSLCRL", ""},
		{usesTLS && demand("sslcrldir", "PGSSLCRLDIR") != "", "sslcrldir or PGSSLCRLDIR", ""},
		{usesTLS && u.others["sslfactory"]+u.others["sslhostnameverifier"] != "", "sslfactory or sslhostnameverifier", "use sslmode and sslrootcert"},
		{network != "unix" && demand("gssencmode", "PGGSSENCMODE") == "require", "gssencmode or PGGSSENCMODE", "use sslmode=verify-full"},
		{network == "unix" && demand("requirepeer", "PGREQUIREPEER") != "", "requirepeer or PGREQUIREPEER", ""},
	} {
		if c.unmet {
			return securityError("the relay cannot honour " + c.name + ", so it does not connect: " + cmp.Or(c.remedy, "leave that out for the agent"))
		}
	}
	return nil
}
