// Package headertext gives users' text an ASCII form in HTTP headers. Many HTTP libraries refuse or replace other bytes.
package headertext

import (
	"fmt"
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

// Decode restores the users' text in the headers of a request, and removes [api.HeaderEncoding]. It reports whether the
// request had that header. The tenant and the lock stay escaped, as they are without it.
func Decode(h http.Header) (wasEncoded bool, _ error) {
	encodings := h[api.HeaderEncoding]
	if encodings == nil {
		return false, nil
	}
	if encoding := strings.Join(encodings, ", "); !strings.EqualFold(encoding, api.EncodingPercent) {
		return false, fmt.Errorf("%s cannot be %.32q: use %q, or leave it out", api.HeaderEncoding, encoding, api.EncodingPercent)
	}
	delete(h, api.HeaderEncoding)
	for name, values := range h {
		for i := 0; isText(name) && i < len(values); i++ {
			text, err := url.PathUnescape(values[i])
			if err != nil {
				return false, fmt.Errorf("%.64s has an invalid %% escape: write a literal %% sign as %%25", name)
			}
			values[i] = strings.Trim(text, " ") // as HTTP does without the encoding
		}
	}
	return true, nil
}

// isText reports whether [api.HeaderEncoding] applies to the header with this canonical name.
func isText(name string) bool {
	switch name {
	case api.HeaderID, api.HeaderKind, api.HeaderPlan, api.HeaderPriority, "From":
		return true
	}
	return strings.HasPrefix(name, api.HeaderPrefix)
}
