package postgres

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// The tests in client/outbox/dbtest run this package on a real database.

// TestMain hides the developer's own settings, which pgx would read.
func TestMain(m *testing.M) {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "PG") {
			_ = os.Unsetenv(name)
		}
	}
	m.Run()
}

func mustParse(t *testing.T, url string) (*pgx.ConnConfig, []string) {
	t.Helper()
	normal, err := normalize(scheme + url)
	if err != nil {
		t.Fatalf("%s: %v", url, err)
	}
	settings, err := normal.settings()
	if err != nil {
		t.Fatalf("%s: %v", url, err)
	}
	return settings, normal.ignored
}

func TestAURLIsReadAsTheAppReadsIt(t *testing.T) {
	for url, want := range map[string]string{
		"app:secret@db/shop":                         "app secret db 5432 shop",
		"app:p@ss@db:6432/shop":                      "app p@ss db 6432 shop",
		"app:a%2Fb+c?d@[::1]/shop":                   "app a/b+c?d ::1 5432 shop",
		"app:secret@db,standby/shop?":                "app secret db 5432 shop",
		"/shop?host=/run/pg&user=me@a&password=a+b=": "me@a a+b= /run/pg 5432 shop",
		"app:secret@%2Frun%2Fpg/shop":                "app secret /run/pg 5432 shop",
	} {
		s, ignored := mustParse(t, url)
		expect.Equal(t, url, fmt.Sprintf("%s %s %s %d %s", s.User, s.Password, s.Host, s.Port, s.Database), want)
		expect.Equal(t, url+": ignored", ignored, nil)
	}
}

func TestOnlyTheParametersOfTheServerReachIt(t *testing.T) {
	s, ignored := mustParse(t, "app@db/shop?pool=5&keepalives=1&schema=public&variables[a]=b&pgbouncer&client_encoding=latin1&"+
		"default_query_exec_mode=cache_statement&options=-c+search_path=shop&app.role=relay&password=a&b=c&application_name=shop")
	expect.Equal(t, "ignored", ignored,
		[]string{"pool", "keepalives", "variables[a]", "pgbouncer", "client_encoding", "default_query_exec_mode", "(name not shown)"})
	expect.Equal(t, "sent", s.RuntimeParams, map[string]string{"options": "-c search_path=shop", "app.role": "relay", "application_name": "shop", "client_encoding": "UTF8"})
	expect.Equal(t, "the mode", s.DefaultQueryExecMode, pgx.QueryExecModeExec)
	expect.Equal(t, "the default timeout", s.ConnectTimeout, 10*time.Second)
}

func TestTLSFollowsLibpqAndTheSpellingsOfOtherDrivers(t *testing.T) {
	for query, want := range map[string]string{
		"": "preferred", "sslmode=disable": "off", "ssl=false": "preferred", "sslmode=require": "required", "sslmode=verify-full": "verified",
		"ssl=true": "required", "ssl=True": "required", "ssl=require": "required", "sslmode=no-verify": "required", "requiressl=1": "required",
		"ssl=verify-full": "verified", "sslmode=verify-full&ssl=true": "verified",
		"sslaccept=strict": "verified", "sslmode=require&sslaccept=other": "verified", "sslmode=disable&sslaccept=strict&sslcrl=x": "off",
		"sslmode=require&sslaccept=accept_invalid_certs&sslcert=/missing.pem": "required", "sslmode=no-verify&sslrootcert=/missing.pem": "required",
	} {
		got := "required"
		switch s, _ := mustParse(t, "app@db/shop?"+query); {
		case s.TLSConfig == nil:
			got = "off"
		case len(s.Fallbacks) > 0:
			got = "preferred"
		case !s.TLSConfig.InsecureSkipVerify:
			got = "verified"
		}
		expect.Equal(t, query, got, want)
	}
}

func TestNoErrorHasAPartOfThePassword(t *testing.T) {
	for url, want := range map[string]string{
		"app:hunter/hunter@db/shop":           "%2F",
		"app:12/hunter@db/shop":               "%2F",
		"app:12/hunter?hunter=hunter@db/shop": "%2F",
		"app:hunter@hunter/hunter@db/shop":    "%2F",
		"app:hunter%zzhunter@db/shop":         "%25",
		"app:hunter hunter@db/shop":           "%20",
		"db/shop?password=hunter%hunter":      "%25",
		"app:hunter/shop":                     "invalid port",
	} {
		if _, err := Open(config.Secret(scheme + url)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%s: got %v, want %q and no password", url, err, want)
		}
	}
}

func TestAnUnmetDemandForSecurityFailsOnlyTheConnection(t *testing.T) {
	for query, want := range map[string]string{
		"sslmode=yes": "sslmode is invalid", "sslrootcert=/missing.pem": "/missing.pem", "sslcert=/missing.pem": "/missing.pem",
		"channel_binding=yes": "channel_binding", "require_auth=yes": "require_auth", "sslcertmode=yes": "sslcertmode",
		"sslidentity=app.p12&sslpassword=hunter": "sslidentity", "sslcrl=x": "sslcrl", "sslcrldir=x": "sslcrldir", "gssencmode=require": "gssencmode",
		"ssl={}": "this value of ssl", "host=/missing&requirepeer=postgres": "requirepeer",
	} {
		normal, _ := normalize(scheme + "app:hunter@db/shop?" + query)
		if _, err := normal.settings(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%s: got %v, want %q and no password", query, err, want)
		}
		db, err := Open(config.Secret(scheme + "app:hunter@db/shop?" + query))
		if expect.Equal(t, query+": the error of Open", err, nil); err == nil {
			_ = db.Close()
		}
	}
}

func TestTheLowestVersionOfTLSIsKept(t *testing.T) {
	s, _ := mustParse(t, "app@db/shop?ssl_min_protocol_version=TLSv1.3")
	expect.Equal(t, "the version", s.TLSConfig.MinVersion, tls.VersionTLS13)
}

func TestAFailedConnectionNamesOnlyItsCause(t *testing.T) {
	db, err := Open(config.Secret(scheme + "app:hunter@/shop?host=" + t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	expect.Equal(t, "the limit of connections", db.Stats().MaxOpenConnections, 1)
	expect.Equal(t, "the error", fmt.Sprint(db.PingContext(t.Context())),
		"cannot connect: the database is down, or has another address (connect: no such file or directory)")
	for cause, want := range map[error]string{
		&net.DNSError{Name: "db", Err: "no such host"}:                   "the database's host name cannot be resolved: no such host",
		&pgconn.PgError{Severity: "FATAL", Message: "no", Code: "28P01"}: "FATAL: no (SQLSTATE 28P01)",
	} {
		expect.Equal(t, "the cause", causeOf(fmt.Errorf("user=app: %w", cause)).Error(), want)
	}
}

// A program that imports any package of the module must link no driver. Only the commands may.
func TestOnlyTheCommandsLinkADriver(t *testing.T) {
	const module = "github.com/fairlead/fairlead/"
	if err := testbinary.DependOnModule(); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "go", "list", "-f", `{{.Name}} {{.ImportPath}} {{join .Deps " "}}`, module+"...").Output()
	if err != nil {
		t.Fatal(err)
	}
	driver, links := regexp.MustCompile(` (github.com/jackc/|github.com/lib/pq|modernc.org/sqlite)`), map[string]bool{}
	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(line)
		name, path := fields[0], strings.TrimPrefix(fields[1], module)
		links[path] = driver.MatchString(line)
		if links[path] && name != "main" && !strings.HasPrefix(path, "cmd/internal/") {
			t.Errorf("package %s links a database driver", path)
		}
	}
	for path, want := range map[string]bool{"agent": false, "config": false, "client/outbox": false, "cmd/fairlead": true} {
		if got, listed := links[path]; !listed || got != want {
			t.Errorf("package %s: listed is %v and links is %v, want true and %v", path, listed, got, want)
		}
	}
}
