package socket

import (
	"cmp"
	"context"
	"fmt"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/safetext"
	"github.com/fairlead/fairlead/internal/records/controls"
)

// The maximum lengths of a user's name, and of a logged path, query or body, in characters. The rest is cut off.
const maxUserName, maxLogged = 256, 1024

// change describes a request that may change something through the admin socket or the dashboard.
type change struct {
	controls.Author
	command []byte // the body, if it is a JSON command; a payload is never logged
}

// beginChange marks the request for logChange, and passes its author to the services. The dashboard names the author
// itself, so a browser's From header does not count.
func (x *exchange) beginChange() {
	by, forwarded := controls.AuthorOf(x.r.Context())
	if !forwarded {
		by.Name = x.r.Header.Get("From")
	}
	by.Name = excerpt(by.Name, maxUserName)
	x.change = &change{Author: by}
	x.r = x.r.WithContext(controls.WithAuthor(x.r.Context(), by))
}

// contextWithReason returns the request's context, in which the author has the reason from the query.
func (x *exchange) contextWithReason() (context.Context, error) {
	by := x.change.Author
	by.Reason = x.query.Get("reason")
	switch {
	case len(by.Reason) > api.MaxPauseReason:
		return nil, badRequest("the reason has %d bytes, but the limit is %d", len(by.Reason), api.MaxPauseReason)
	case !utf8.ValidString(by.Reason):
		return nil, badRequest("the reason is not valid UTF-8")
	}
	return controls.WithAuthor(x.r.Context(), by), nil
}

// logChange logs who asked for the change, the route, and the status of the response.
func (x *exchange) logChange(status int) {
	fields := []any{"by", cmp.Or(x.change.Name, "unknown"), "route", x.r.Method + " " + excerpt(x.r.URL.EscapedPath(), maxLogged), "status", status}
	if query := x.r.URL.RawQuery; query != "" && !x.r.URL.Query().Has("contains") { // that request was refused, and the text is private
		fields = append(fields, "query", excerpt(query, maxLogged))
	}
	if len(x.change.command) > 0 {
		fields = append(fields, "body", excerpt(string(x.change.command), maxLogged))
	}
	if x.change.Address != "" {
		x.Logger.Info("an action was requested on the dashboard", append(fields, "address", x.change.Address, "method", x.r.Method, "path", excerpt(x.r.URL.EscapedPath(), maxLogged))...)
		return
	}
	x.Logger.Info("an action was requested on the admin socket", fields...)
}

// excerpt returns up to limit characters of a user's text as one printable line.
func excerpt(text string, limit int) string {
	return fmt.Sprintf("%.*s", limit, safetext.Escape(text))
}
