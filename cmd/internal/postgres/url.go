package postgres

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

// The relay takes the URL that the app already has. Frameworks add parameters of their own, and read a URL less strictly
// than libpq and pgx do. This file turns such a URL into one that pgx reads in the same way.

const scheme = "postgresql://"

// usedParameters lists the parameters that pgx understands, and then the settings of the server that can matter to the
// relay. pgx would send any other name to the server, which refuses the connection unless it knows that name.
var usedParameters = strings.Fields(`
	host port dbname database user password passfile service servicefile connect_timeout target_session_attrs
	sslmode sslcert sslkey sslpassword sslcertmode sslrootcert sslsni sslnegotiation channel_binding require_auth
	krbspn krbsrvname min_protocol_version max_protocol_version
	options application_name search_path role statement_timeout lock_timeout`)

// tlsSpellings maps the ways in which other drivers ask for TLS to libpq's. Ignoring one would weaken the connection.
var tlsSpellings = map[string]string{
	"ssl=true": "require", "ssl=1": "require", "requiressl=1": "require", "ssl=no-verify": "require", "sslmode=no-verify": "require",
	"ssl=require": "require", "ssl=verify-ca": "verify-ca", "ssl=verify-full": "verify-full",
}

var (
	// customSetting matches a setting with a prefix, which every server accepts. Policies for rows often read one.
	customSetting = regexp.MustCompile(`^[A-Za-z_]\w*(\.\w+)+$`)
	plainName     = regexp.MustCompile(`^[A-Za-z_][\w\[\]-]{0,47}$`)
)

var errStrayAt = errors.New("the URL has an @ after its host: in its user and password, write / as %2F, ? as %3F and @ as %40")

// normalize returns the URL for pgx, and the names of the parameters that it has left out.
//
// A password with a slash would end up in the host, the database or a parameter, and from there in an error. Its sign is
// an @ after the slash, so such a URL is refused.
func normalize(url string) (_ string, ignored []string, _ error) {
	rest := strings.TrimPrefix(url, scheme)
	authority, _, _ := strings.Cut(rest, "/")
	userinfo := ""
	if last := strings.LastIndexByte(authority, '@'); last >= 0 { // frameworks take the last @, and pgx the first
		userinfo, rest = strings.ReplaceAll(rest[:last], "@", "%40")+"@", rest[last+1:]
	}
	address, query, _ := strings.Cut(rest, "?")
	if strings.Contains(address, "@") {
		return "", nil, errStrayAt
	}
	query, ignored, err := filterQuery(query)
	return scheme + userinfo + address + "?" + query, ignored, err
}

// filterQuery returns the parameters that the relay uses, and the names of the others.
func filterQuery(query string) (_ string, ignored []string, _ error) {
	var used, implied []string
	afterPassword := false
	for pair := range strings.SplitSeq(query, "&") {
		name, value, hasValue := strings.Cut(pair, "=")
		switch mode := tlsSpellings[strings.ToLower(pair)]; {
		case pair == "":
		case strings.Contains(pair, "@") && !slices.Contains([]string{"user", "password", "sslpassword", "application_name", "options"}, name):
			return "", nil, errStrayAt
		case mode != "":
			implied = append(implied, "sslmode="+mode)
		case hasValue && (slices.Contains(usedParameters, name) || customSetting.MatchString(name)):
			if name == "options" { // the encoders of forms write a space in this way
				value = strings.ReplaceAll(value, "+", " ")
			}
			used = append(used, name+"="+strings.NewReplacer("=", "%3D", " ", "%20").Replace(value))
		case afterPassword || !plainName.MatchString(name): // it may be the rest of a password that has an &
			ignored = append(ignored, "(name not shown)")
		default:
			ignored = append(ignored, name)
		}
		afterPassword = afterPassword || strings.HasSuffix(name, "password")
	}
	return strings.Join(append(implied, used...), "&"), ignored, nil // the last sslmode wins
}
