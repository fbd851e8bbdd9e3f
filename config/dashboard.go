package config

import (
	"errors"
	"net/url"
	"regexp"
	"strings"
)

// Dashboard configures who may open the dashboard, and its access through a reverse proxy.
type Dashboard struct {
	// Lets anyone who reaches the address see statistics, tenants and job ids. Otherwise a visitor needs the link that `fairlead dashboard` prints, or a proxy that sends `proxy_secret`.
	Anonymous bool `yaml:"anonymous"`
	// The address at which browsers open the dashboard, such as https://ops.example.com/fairlead/. It sets the allowed host and origin, the path prefix, and the link that `fairlead dashboard` prints.
	URL string `yaml:"url" as:"public url"`
	// The header in which the proxy sends the name of the signed-in user. Signed-in users can read the errors of jobs. Also set `proxy_secret`.
	UserHeader string `yaml:"user_header" as:"user header"`
	// The value that the proxy sends in the header Fairlead-Proxy-Secret, or env:NAME to read it from an environment variable. `user_header` is ignored in a request without this value.
	ProxySecret Secret `yaml:"proxy_secret" secret:"true"`
	// The signed-in users who may read payloads and take actions. Names must match exactly.
	Operators []string `yaml:"operators" as:"user" items:"0 1000 user names"`
}

// minSecretLength is the length below which a proxy secret gets a warning.
const minSecretLength = 16

// pathPrefixForm allows only paths that need no escaping in a URL, a cookie or HTML.
var pathPrefixForm = regexp.MustCompile(`^(/[\w~-][\w.~-]*)*/?$`)

var checkUserHeader = rejectPatterns(
	`(?i)^(fairlead-proxy-secret|(proxy-)?authorization|cookie|host)$`, "this header cannot hold a user's name: write one such as X-Forwarded-User")

// checkPublicURL validates dashboard.url. Its errors do not quote the value, which could contain a password.
func checkPublicURL(text string) error {
	u, err := url.Parse(text)
	switch {
	case text == "":
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return errors.New("the value is not an http or https URL: write one such as https://ops.example.com/fairlead/")
	case strings.ContainsAny(text, "@?#"):
		return errors.New("the URL has a user, a query or a fragment: write only the scheme, the host and the path")
	case !pathPrefixForm.MatchString(u.EscapedPath()):
		return errors.New("the URL's path cannot be a prefix: write segments of A-Z a-z 0-9 _ - . ~ that do not begin with a dot")
	}
	return nil
}

// checkDashboard reads the proxy's secret, and checks that each dashboard setting has the others that it needs.
func (d *decoder) checkDashboard(c *Config) {
	const header, secret, operators = "dashboard.user_header", "dashboard.proxy_secret", "dashboard.operators"
	if d.dev || !d.isValid(header, secret) {
		return
	}
	s := &c.Dashboard
	if d.skipsSecret(secret) {
		d.warn(true, secret, "the secret's variable is not set here: only fairlead run needs it")
	} else if d.isSet(secret) {
		d.checkUnexpandedSecret(secret)
		s.ProxySecret = d.resolveSecret(secret, string(s.ProxySecret))
	}
	d.check(d.isSet(header) && !d.isSet(secret), header, "any local process could send this header: also set dashboard.proxy_secret")
	d.check(d.isSet(secret) && !d.isSet(header), secret, "this setting has no effect alone: also set dashboard.user_header")
	d.check(len(s.Operators) > 0 && !d.isSet(header), operators, "the dashboard does not know its users' names: also set dashboard.user_header")
	for i, name := range s.Operators {
		d.check(name == "" || strings.Contains(name, "*"), index(operators, i), "the value is empty or has a wildcard: write the exact name that the proxy sends")
	}
	d.warn((s.URL+s.UserHeader != "" || s.Anonymous) && c.Listen.DashboardHTTP == "", "dashboard", "this section has no effect while listen.dashboard_http is empty")
}

// skipsSecret reports whether the secret at the given path is not needed, and names a variable that has no value.
func (d *decoder) skipsSecret(at string) bool {
	if !d.forTools && !d.dev || d.nodes[at] == nil {
		return false
	}
	written := d.nodes[at].Value
	if name, ok := strings.CutPrefix(written, "env:"); ok {
		written = "${" + name + "}"
	}
	text, err := expand(written, d.lookup)
	return wholeVariable.MatchString(written) && (err != nil || text == "")
}

// unexpandedVariable matches the ways in which shells, Kubernetes and Windows name a variable, and which are plain text
// in a configuration file.
var unexpandedVariable = regexp.MustCompile(`^(\$[A-Za-z_]\w*|\$\(\w+\)|%\w+%)$`)

// checkUnexpandedSecret refuses a secret that is the name of a variable, because anybody could guess it. A random secret
// can have that form too, so a name that is neither in capitals nor set gets only a warning.
func (d *decoder) checkUnexpandedSecret(at string) {
	written := strings.TrimSpace(d.nodes[at].Value)
	if !unexpandedVariable.MatchString(written) {
		return
	}
	name := strings.Trim(written, "$()%")
	_, isSet := d.lookup(name)
	d.check(isSet || name == strings.ToUpper(name), at, "the value looks like a variable, but its name would be the secret: write env:NAME or ${NAME}")
	d.warn(d.isValid(at), at, "the value looks like a variable, but is used as it is: to read a variable, write env:NAME or ${NAME}")
}

// resolveSecret returns the secret that the setting at holds, or names as env:NAME. It refuses a path, which other
// credential settings take, because the path would become a secret that is easy to guess.
func (d *decoder) resolveSecret(at, text string) Secret {
	if name, ok := strings.CutPrefix(text, "env:"); ok {
		text, _ = d.lookup(name)
	} else if strings.HasPrefix(strings.TrimLeft(text, ".~"), "/") {
		d.problem(at, "the value looks like a path, but this setting takes the secret itself: put it into a variable, and write env:NAME")
	}
	text = strings.TrimSpace(text)
	d.check(text == "", at, "the secret is empty, or its variable is not set: create a secret with openssl rand -hex 32")
	if d.isValid(at) && referenceForm.MatchString(text) && !unexpandedVariable.MatchString(strings.TrimSpace(d.nodes[at].Value)) {
		d.warn(true, at, "the value looks like a reference, but that text itself is the secret: put the secret into a variable, and write env:NAME in lower case")
	}
	d.warn(d.isValid(at) && len(text) < minSecretLength, at, "the secret is short enough to guess: use at least %d characters", minSecretLength)
	return Secret(text)
}
