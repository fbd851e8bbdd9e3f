// Package headertext gives users' text an ASCII form in HTTP headers. Many HTTP libraries refuse or replace other bytes.
package headertext

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

// Escape percent-encodes all of text but A-Z a-z 0-9 - _ . ~. Decoders of forms and of paths both restore the result.
func Escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

// Encode escapes the users' text in the headers of a delivered job, and says so in [api.HeaderEncoding]. The tenant and the
// lock must not be escaped yet.
func Encode(h http.Header) {
	for name, values := range h {
		if isText(name) || name == api.HeaderKey || name == api.HeaderLock {
			for i, value := range values {
				values[i] = Escape(value)
			}
		}
	}
	h.Set(api.HeaderEncoding, api.EncodingPercent)
}

// isText reports whether [api.HeaderEncoding] applies to the header with this canonical name.
func isText(name string) bool {
	switch name {
	case api.HeaderID, api.HeaderKind, api.HeaderPlan, api.HeaderPriority, "From":
		return true
	}
	return strings.HasPrefix(name, api.HeaderPrefix)
}
