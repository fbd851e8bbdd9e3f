package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Outbox configures the agent's relay, which turns the rows of a PostgreSQL table into jobs.
type Outbox struct {
	// The URL of the app's PostgreSQL database, or env:NAME to read it from an environment variable. Only `fairlead run` reads the variable.
	URL Secret `yaml:"url" secret:"true" required:"'url: env:DATABASE_URL'"`
}

var (
	// postgresScheme matches the schemes with which libpq, GeoDjango and SQLAlchemy name PostgreSQL.
	postgresScheme = regexp.MustCompile(`^(?i:postgres|postgresql|postgis)(\+\w+)?://`)
	anyScheme      = regexp.MustCompile(`^((?:jdbc:)?[A-Za-z][\w+.-]{0,23})://`)
	envName        = regexp.MustCompile(`^[A-Za-z_][\w.-]*$`)
)

// DatabaseURL returns the database's URL, with the scheme postgresql. If the setting is env:NAME, it calls lookup for the
// variable. Its errors contain no more of the URL than its scheme.
func (o *Outbox) DatabaseURL(lookup func(name string) (string, bool)) (Secret, error) {
	text, holder := strings.TrimSpace(string(o.URL)), "its variable"
	name, isVariable := strings.CutPrefix(text, "env:")
	if isVariable {
		text, _ = lookup(name)
		text, holder = strings.TrimSpace(text), "the variable "+name
	}
	if text == "" {
		return "", fmt.Errorf("outbox.url: %s is not set, or is empty: set it to the URL of the app's database", holder)
	}
	if err := checkPostgresScheme(text); err != nil {
		if isVariable {
			err = fmt.Errorf("in %s, %w", holder, err)
		}
		return "", fmt.Errorf("outbox.url: %w", err)
	}
	return Secret(postgresScheme.ReplaceAllLiteralString(text, "postgresql://")), nil
}

func checkPostgresScheme(text string) error {
	switch scheme := anyScheme.FindStringSubmatch(text); {
	case postgresScheme.MatchString(text):
		return nil
	case scheme != nil:
		return fmt.Errorf("the scheme %s:// is not PostgreSQL's: write postgres://, postgresql://, postgis:// or postgresql+DRIVER://", scheme[1])
	case strings.IndexAny(text, `"'`) == 0:
		return errors.New("the value begins with a quote: remove the quotes around the URL")
	}
	return errors.New("the value is not a URL: write one such as postgresql://USER:PASSWORD@HOST/DATABASE")
}

// checkOutbox checks the form of outbox.url. The URL in a variable that env: names is checked only when the relay starts.
func (d *decoder) checkOutbox(c *Config) {
	const at = "outbox.url"
	if c.Outbox == nil || !d.isSet(at) || !d.isValid(at) {
		return
	}
	if d.skipsSecret(at) {
		if d.dev {
			d.warn(true, at, "the variable is not set, so this dev agent relays no rows")
			c.Outbox = nil
		}
		return
	}
	text := strings.TrimSpace(string(c.Outbox.URL))
	switch name, isVariable := strings.CutPrefix(text, "env:"); {
	case isVariable:
		d.check(!envName.MatchString(name), at, "env: is not followed by a variable's name: write env:NAME, without a space, $ or braces")
	case !strings.Contains(text, "://"):
		d.problem(at, "the value is neither a URL nor a reference to a variable: write env:NAME, such as env:DATABASE_URL")
	default:
		err := checkPostgresScheme(text)
		d.check(err != nil, at, "%v", err)
	}
}
