package config

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const dashboardFile = "nats: {url: nats://n}\nqueues: [{name: a}]\ndashboard:\n  "

// parseDashboard parses a dashboard section whose lines are separated by "; ".
func parseDashboard(section string) (*Config, []Problem, error) {
	return Parse("f.yaml", []byte(dashboardFile+strings.ReplaceAll(section, "; ", "\n  ")), func(name string) (string, bool) {
		value, ok := map[string]string{"KEY": "hunter2-hunter2-hunter2"}[name]
		return value, ok
	})
}

func TestDashboardSecretIsReadAndRedacted(t *testing.T) {
	for _, secret := range []string{"hunter2-hunter2-hunter2", "${KEY}", "env:KEY"} {
		c, warnings, err := parseDashboard("url: https://ops.example.com/a/b; user_header: X-User; operators: [olga@example.com]; proxy_secret: " + secret)
		if err != nil || len(warnings) > 0 || c.Dashboard.ProxySecret != "hunter2-hunter2-hunter2" {
			t.Fatalf("%s: %v, %v", secret, warnings, err)
		}
		encoded, _ := json.Marshal(c.Dashboard)
		if shown := fmt.Sprintf("%+v %#v %s", c, c, encoded); strings.Contains(shown, "hunter2") {
			t.Errorf("the secret shows in %s", shown)
		}
	}
}

func TestDashboardMistakes(t *testing.T) {
	const secret = "user_header: X-User; proxy_secret: "
	for _, c := range [][2]string{
		{"url: ops.example.com", "not an http or https URL"},
		{"url: https://a:hunter2@b/", "has a user"},
		{"url: https://b/?a", "a query"},
		{"url: https://b/a/../c", "cannot be a prefix"},
		{"url: https://b//c", "cannot be a prefix"},
		{`url: https://b/a"c`, "cannot be a prefix"},
		{"url: [https://b/]", "expected a URL"},
		{"url: https://b/\nlisten: {dashboard_http: ''}", "no effect while listen.dashboard_http"},
		{"user_header: X-User", "also set dashboard.proxy_secret"},
		{"user_header: fairlead-proxy-secret", "cannot hold a user's name"},
		{"proxy_secret: env:KEY", "also set dashboard.user_header"},
		{"operators: [olga]", "also set dashboard.user_header"},
		{secret + "env:KEY; operators: ['*']", "wildcard"},
		{secret + "''", "is empty"},
		{secret + "env:hunter2", "is not set"},
		{secret + "${MISSING}", "MISSING is not set"},
		{secret + "$DASHBOARD_PROXY_SECRET", "would be the secret"},
		{secret + "$(DASHBOARD_PROXY_SECRET)", "would be the secret"},
		{secret + "'%DASHBOARD_PROXY_SECRET%'", "would be the secret"},
		{secret + "$hunter2hunter2hunter2", "is used as it is"},
		{secret + "$$DASHBOARD_PROXY_SECRET", "[] <nil>"},
		{secret + "/run/hunter2", "looks like a path"},
		{secret + "hunter2", "short enough"},
		{secret + "!hunter2", "plain text"},
		{secret + "a${hunter2}", "plain text"},
		{secret + "[hunter2]", "expected text"},
	} {
		_, warnings, err := parseDashboard(c[0])
		if said := fmt.Sprint(warnings, err); !strings.Contains(said, c[1]) || strings.Contains(said, "hunter2") {
			t.Errorf("%s: got %s, want %q and no secret", c[0], said, c[1])
		}
	}
}

func TestASecretThatLooksLikeAReferenceGetsOneWarning(t *testing.T) {
	const padding = "hunter2_hunter2"
	for pattern, isReference := range map[string]bool{
		"file:/run/secrets/%s": true, "file:///run/%s": true, "ENV:%s": true, "Env: %s": true, " env:%s": true, "env=%s": true, "env.%s": true,
		"op://vault/%s": true, "arn:aws:secretsmanager:%s": true, "ref+vault://%s": true, `C:\%s`: true, "@/run/%s": true, "secrets/%s": true,
		"{{ .Values.%s }}": true, "<%%= ENV[%s] %%>": true, "$(cat /run/%s)": true, "`cat %s`": true, "<%s>": true, "{env.%s}": true, "#{%s}": true,
		"ENV[%s]": true, "process.env.%s": true, "os.environ[%s]": true, "$env:%s": true, "%%env(%s)%%": true, "DASHBOARD_PROXY_SECRET%.0s": true,
		"%s": false, "Zm9v/YmFy+%s=": false, "k/9Qx%s": false, "9F86D081884C7D659A2F%.0s": false, "x7$!(%s:": false,
	} {
		secret := fmt.Sprintf(pattern, padding)
		// A tool that should have resolved a reference can also leave it in the variable.
		for _, written := range []string{"'" + secret + "'", "env:KEY", "'${KEY}'"} {
			file := dashboardFile + "{user_header: X-User, proxy_secret: " + written + "}"
			c, warnings, err := Parse("f.yaml", []byte(file), func(name string) (string, bool) { return secret, name == "KEY" })
			if err != nil || string(c.Dashboard.ProxySecret) != strings.TrimSpace(secret) {
				t.Errorf("%s as %s: the secret has changed, or %v", secret, written, err)
			}
			if said := fmt.Sprint(warnings); len(warnings) > 1 || strings.Contains(said, "like a reference") != isReference || strings.Contains(said, padding) {
				t.Errorf("%s as %s: %s", secret, written, said)
			}
		}
	}
}

func TestAReferenceInANATSCredentialGetsAWarning(t *testing.T) {
	for setting, warns := range map[string]bool{
		"token_file: ENV:hunter2": true, "creds: 'file:/run/hunter2'": true, "user: env:NAME, password_file: p": true,
		"token_file: env:hunter2": false, "token_file: secrets/hunter2": false,
	} {
		file := "nats: {url: nats://n, " + setting + "}\nqueues: [{name: a}]"
		_, warnings, err := Parse("f.yaml", []byte(file), func(string) (string, bool) { return "", false })
		if said := fmt.Sprint(warnings); err != nil || strings.Contains(said, "like a reference") != warns || strings.Contains(said, "hunter2") {
			t.Errorf("%s: %s, %v", setting, said, err)
		}
	}
}

func TestDevIgnoresTheDashboardProxy(t *testing.T) {
	file := filepath.Join(t.TempDir(), "f.yaml")
	if err := os.WriteFile(file, []byte(dashboardFile+"{url: 'https://b/', user_header: A, proxy_secret: 'env:MISSING'}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if c, _, err := LoadDev(file, "dev"); err != nil || c.Dashboard.URL != "" {
		t.Errorf("%+v, %v", c, err)
	}
}
