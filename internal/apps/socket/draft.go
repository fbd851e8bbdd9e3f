package socket

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/jsonfield"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// Limits on the fields of a published job.
const (
	maxID          = 256     // bytes
	maxValue       = 1 << 10 // bytes of a content type, traceparent or tracestate
	maxHeaders     = 64      // application headers
	maxHeaderBytes = 8 << 10 // names and values of all application headers together
)

// draft is a job that is being parsed from a publish request, either from HTTP headers or from a line of a batch.
type draft struct {
	broker.Publication
	queue          *config.Queue
	delay, at, ttl string
	hasLockLimit   bool
	lacksLevel     bool // the queue has no level for the scaled priority, so Level is the nearest one
	headerCount    int  // number of application headers; Headers also has the trace headers
	headerBytes    int  // total size of the application headers
}

func newDraft(q *config.Queue) *draft {
	return &draft{queue: q, Publication: broker.Publication{Level: -1}}
}

// set parses and stores one field of the job. name is the field's header name in lower case, even if the value comes
// from a batch line. An empty value means that the field was not given.
func (d *draft) set(name, value string) (err error) {
	if value == "" {
		return nil
	}
	switch name {
	case "fairlead-priority":
		var level *int
		if level, err = parseLevel(d.queue, value); err == nil {
			d.Level = *level
		}
	case "fairlead-key":
		d.Key, err = value, checkKey(value)
	case "fairlead-plan":
		d.Plan, err = parsePlan(d.queue, value)
	case "fairlead-weight":
		d.Weight, err = parseWeight(value)
	case "fairlead-id":
		d.ID, err = value, checkText("id", value, maxID)
	case "fairlead-dedup":
		if d.Dedup, err = headers.ParseDedup(value); err != nil {
			err = badRequest("%v", err)
		}
	case "fairlead-kind":
		if d.Kind, err = headers.ParseKind(value); err != nil {
			err = invalidHeader("%v", err)
		}
	case "fairlead-lock":
		err = d.setLock(value)
	case "fairlead-lock-limit":
		err = d.setLockLimit(value)
	case "fairlead-replace":
		d.Replace, d.Within, err = parseReplace(value)
	case "fairlead-cost":
		if d.Cost, err = headers.ParseCost(value); err != nil {
			err = badRequest("%v", err)
		}
	case "fairlead-timeout":
		if d.Timeout, err = headers.ParseTimeout(value); err != nil {
			err = badRequest("%v", err)
		}
	case "fairlead-delay":
		d.delay = value
	case "fairlead-at":
		d.at = value
	case "fairlead-ttl":
		d.ttl = value
	case "fairlead-compress":
		d.Compress, err = parseCompress(value)
	case "content-type":
		d.ContentType, err = value, checkText(name, value, maxValue)
	case "traceparent", "tracestate":
		d.setHeader(name, value)
		err = checkText(name, value, maxValue)
	default:
		err = invalidHeader("header %.64q is unknown: application headers begin with %s", name, api.HeaderPrefix)
	}
	return err
}

// reservedHeaders lists names that an application header may not have, because the system sets them in another way.
// Names that begin with nats- or fairlead- are reserved too.
var reservedHeaders = []string{"content-type", "content-encoding", "traceparent", "tracestate"}

// addAppHeader validates an application header, and adds it to the job. name must be in lower case.
func (d *draft) addAppHeader(name, value string) error {
	if name == api.OnceHeader {
		return d.setOnce(value)
	}
	d.headerCount++
	d.headerBytes += len(name) + len(value)
	_, twice := d.Headers[name]
	switch {
	case !httpguts.ValidHeaderFieldName(name):
		return invalidHeader("header name %.64q is not valid: use only letters, digits and hyphens", name)
	case slices.Contains(reservedHeaders, name), strings.HasPrefix(name, "nats-"), strings.HasPrefix(name, "fairlead-"):
		return invalidHeader("header name %.64q is reserved: use another name", name)
	case twice:
		return invalidHeader("header %.64q is given twice, with different capitalisation", name)
	case d.headerBytes > maxHeaderBytes, d.headerCount > maxHeaders:
		return invalidHeader("a job can have at most %d headers, with %d bytes in total: put the rest into the payload", maxHeaders, maxHeaderBytes)
	}
	d.setHeader(name, value)
	return checkText("header "+name, value, maxHeaderBytes)
}

func (d *draft) setHeader(name, value string) {
	if d.Headers == nil {
		d.Headers = make(map[string]string)
	}
	d.Headers[name] = value
}

// readHeaders parses and validates the job's fields from the HTTP headers of a publish. It reads the Fairlead-*
// headers, Content-Type, traceparent and tracestate, and ignores all others.
func (d *draft) readHeaders(h http.Header) error {
	for name, values := range h { // it does not matter which error is reported first
		name = strings.ToLower(name)
		app, isApp := strings.CutPrefix(name, "fairlead-header-")
		var err error
		switch value := values[0]; {
		case isApp:
			err = d.addAppHeader(app, strings.Join(values, ", "))
		case name == "tracestate": // W3C Trace Context allows it to be split
			err = d.set(name, strings.Join(values, ","))
		case name != "content-type" && name != "traceparent" && !strings.HasPrefix(name, "fairlead-"):
		case len(values) > 1:
			err = invalidHeader("%s is given %d times: give it once", name, len(values))
		case name == "fairlead-lock":
			err = d.readLock(value)
		case name == "fairlead-key":
			if value, err = url.PathUnescape(value); err != nil {
				return newError(api.CodeInvalidKey, "the key has an invalid %% escape: write a literal %% sign as %%25")
			}
			err = d.set(name, value)
		default:
			err = d.set(name, value)
		}
		if err != nil {
			return err
		}
	}
	return d.finalize(time.Now())
}

// finalize computes the job's start time and TTL relative to the given current time, and checks that the job's fields
// are consistent. Call it after all fields are set. A start time in the past makes the job due at once.
func (d *draft) finalize(now time.Time) error {
	var wait time.Duration
	var err error
	switch {
	case d.delay != "" && d.at != "":
		return badRequest("the job has both a delay and a start time: give only one of them")
	case d.delay != "":
		if wait, err = parse.Duration(d.delay); err != nil || wait < 0 || wait > parse.Horizon {
			return badRequest("the delay %.32q is not valid%s: use a duration with a unit, such as 30s. The delay must be between 0s and %s", d.delay, parse.Detail(err), parse.HorizonText)
		}
		d.At = now.Add(wait)
	case d.at != "":
		if d.At, err = parse.Time(d.at); err != nil || d.At.After(now.Add(parse.Horizon)) {
			return badRequest("the time %.64q is not valid%s: use the RFC 3339 format, such as 2026-11-29T12:00:00Z. The time must be at most %s from now", d.at, parse.Detail(err), parse.HorizonText)
		}
		wait = d.At.Sub(now)
	}
	if d.ttl != "" {
		if d.TTL, err = parse.Duration(d.ttl); err != nil || d.TTL <= 0 || d.TTL > parse.Horizon {
			return badRequest("the TTL %.32q is not valid%s: use a duration with a unit, such as 30s. The TTL must be above 0s and at most %s", d.ttl, parse.Detail(err), parse.HorizonText)
		}
	}
	if d.Replace && d.ID == "" {
		return badRequest("the replace option needs an id: give the job the same id as the job that it replaces")
	}
	if d.Dedup == api.DedupUnfinished && d.ID == "" {
		return badRequest(`a job with dedup set to "unfinished" needs an id: add an id`)
	}
	// The TTL counts from the publish, so this job would expire before any worker could get it.
	if ttl := cmp.Or(d.TTL, d.queue.TTL); ttl > 0 && wait >= ttl {
		return badRequest("the job would expire before it is due: its TTL ends in %v, but the job is due in %v. Use a longer TTL, or an earlier time", ttl, wait.Round(time.Millisecond))
	}
	return cmp.Or(d.checkOnce(), d.checkLock())
}

// extractKey finds the job's tenant in the header or payload field that the fair_share.key_from setting names. It does
// nothing if the publisher gave a tenant key. If the header or field is absent, the job has no tenant. An invalid value
// is an error, because ignoring it would group the job with unrelated jobs.
//
// A header is looked up first among the job's application headers, and then among the given HTTP request headers. The
// second lookup serves publishers that know nothing of tenants, and so might not use Fairlead's header prefix. The
// request headers are nil for a line of a batch, which has no HTTP headers of its own.
func (d *draft) extractKey(request http.Header) (err error) {
	from := d.queue.FairShare.KeyFrom
	if from == nil || d.Key != "" {
		return nil
	}
	where := "header " + from.Header
	if from.Header != "" {
		d.Key = cmp.Or(d.Headers[strings.ToLower(from.Header)], strings.Join(request.Values(from.Header), ", "))
	} else {
		where = "field " + from.JSON + " of the payload"
		d.Key, err = jsonfield.Find(d.Data, from.JSON, names.MaxEncodedKey)
	}
	if err == nil {
		_, err = names.EncodeKey(d.Key)
	}
	if err != nil { // the publisher may not know where the key came from
		return newError(api.CodeInvalidKey, "the queue reads the tenant from %s (fair_share.key_from), but that value is invalid: %s", where, err.Error())
	}
	return nil
}

// checkKey returns an API error if key is not a valid tenant key.
func checkKey(key string) error {
	if _, err := names.EncodeKey(key); err != nil {
		return newError(api.CodeInvalidKey, "%v", err)
	}
	return nil
}

func invalidHeader(format string, args ...any) *api.Error {
	return newError(api.CodeInvalidHeader, format, args...)
}

// checkText returns an error if value cannot be stored in a message header: it must be valid UTF-8 of at most maxBytes
// bytes, without control characters. name is used in the error message.
func checkText(name, value string, maxBytes int) error {
	switch {
	case len(value) > maxBytes:
		return invalidHeader("%.64s has %d bytes, but the limit is %d", name, len(value), maxBytes)
	case !utf8.ValidString(value):
		return invalidHeader("%.64s is not valid UTF-8", name)
	case strings.ContainsFunc(value, unicode.IsControl):
		return invalidHeader("%.64s has a control character: remove that character", name)
	}
	return nil
}
