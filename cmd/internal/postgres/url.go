package postgres

import (
	"errors"
	"net/url"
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

var (
	// customSetting matches a setting with a prefix, which every server accepts. Policies for rows often read one.
	customSetting = regexp.MustCompile(`^[A-Za-z_]\w*(\.\w+)+$`)
	plainName     = regexp.MustCompile(`^[A-Za-z_][\w\[\]-]{0,47}$`)
)

var errStrayAt = errors.New("the URL has an @ after its host: in its user and password, write / as %2F, ? as %3F and @ as %40")

// normalURL is a URL whose parts pgx reads as the app does.
type normalURL struct {
	base    string   // the URL without its parameters
	used    []string // the parameters for pgx, as name=value with their escapes
	schema  string
	ignored []string          // the names of the parameters that are left out
	others  map[string]string // the parameters that concern security, but that pgx does not know; names are in lower case
}

// normalize splits a URL, and sorts its parameters.
//
// A password with a slash would end up in the host, the database or a parameter, and from there in an error. Its sign is
// an @ after the slash, so such a URL is refused.
func normalize(text string) (*normalURL, error) {
	rest := strings.TrimPrefix(text, scheme)
	authority, _, _ := strings.Cut(rest, "/")
	userinfo := ""
	if last := strings.LastIndexByte(authority, '@'); last >= 0 { // frameworks take the last @, and pgx the first
		userinfo, rest = strings.ReplaceAll(rest[:last], "@", "%40")+"@", rest[last+1:]
	}
	address, query, _ := strings.Cut(rest, "?")
	if strings.Contains(address, "@") {
		return nil, errStrayAt
	}
	u := &normalURL{base: scheme + userinfo + address, others: map[string]string{}}
	return u, u.readQuery(query)
}

func (u *normalURL) readQuery(query string) (err error) {
	afterPassword := false
	for pair := range strings.SplitSeq(query, "&") {
		name, value, hasValue := strings.Cut(pair, "=")
		switch {
		case pair == "":
		case strings.Contains(pair, "@") && !slices.Contains([]string{"user", "password", "sslpassword", "application_name", "options"}, name):
			return errStrayAt
		case hasValue && (slices.Contains(usedParameters, name) || customSetting.MatchString(name)):
			if name == "options" { // the encoders of forms write a space in this way
				value = strings.ReplaceAll(value, "+", " ")
			}
			u.used = append(u.used, name+"="+strings.NewReplacer("=", "%3D", " ", "%20").Replace(value))
		case hasValue && name == "schema":
			if u.schema, err = url.QueryUnescape(value); err != nil || strings.Contains(u.schema, "\x00") {
				return errors.New("the parameter schema cannot be read: write % as %25")
			}
		case slices.Contains(securityParameters, strings.ToLower(name)):
			u.others[strings.ToLower(name)] = value
		case afterPassword || !plainName.MatchString(name): // it may be the rest of a password that has an &
			u.ignored = append(u.ignored, "(name not shown)")
		default:
			u.ignored = append(u.ignored, name)
		}
		afterPassword = afterPassword || strings.HasSuffix(name, "password")
	}
	return nil
}

// parameter returns the value of a parameter that pgx knows, with its escapes. The last one counts.
func (u *normalURL) parameter(name string) string {
	for _, pair := range slices.Backward(u.used) {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}

// withParameters returns the URL for pgx. The given parameters override its own.
func (u *normalURL) withParameters(overrides []string) string {
	return u.base + "?" + strings.Join(slices.Concat(u.used, overrides), "&")
}
