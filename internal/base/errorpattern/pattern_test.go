package errorpattern

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestNumbersAndIDsBecomeWildcards(t *testing.T) {
	for line, want := range map[string]string{
		"endpoint 17 not found":           "endpoint <*> not found",
		"endpoint 404 not found":          "endpoint <*> not found",
		"17":                              "<*>",
		"Error: 17 rows are invalid":      "Error: <*> rows are invalid",
		"Couldn't find User with 'id'=42": "Couldn't find User with 'id'=<*>",
		"no users with ids (1, 2, 30)":    "no users with ids (<*>)",
		"order-17, order_18 or order1234": "order-<*>, order_<*> or order<*>",
		"timeout after 1.5s or 1m30s":     "timeout after <*>s or <*>",
		"订单17不存在":                         "订单<*>不存在",

		"dial tcp 10.0.0.7:5432: connection refused":              "dial tcp <*>: connection refused",
		"GET http://10.0.0.7/status/17/items: HTTP 503":           "GET http://<*>/status/<*>/items: HTTP 503",
		"no blob 550e8400-e29b-41d4-a716-abcdefabcdef.":           "no blob <*>.",
		"expired at 2026-12-29T13:00:00.25+01:00, sorry":          "expired at <*>, sorry",
		"mailbox ann.lee+1@example.co.uk is full":                 "mailbox <*> is full",
		"undefined method for #<User:0x00007f3a>":                 "undefined method for #<User:<*>>",
		"no commit e89be54, no document 507f1f77bcf86cd799439011": "no commit <*>, no document <*>",
		"No such customer: 'cus_NffrFeUfNV2Hib'":                  "No such customer: 'cus_<*>'",
		"event 01ARZ3NDEKTSV4RRFFQ69G5FAV is unknown":             "event <*> is unknown",
	} {
		if got := Of(line); got != want {
			t.Errorf("%s\n got %s\nwant %s", line, got, want)
		}
	}
}

func TestCodesAndNamesStay(t *testing.T) {
	for _, line := range []string{
		"", "connection refused", "a decade of defaced facades",
		"HTTP 404", "HTTP Error 503: Service Unavailable", "429 Too Many Requests", "the server responded with status 500",
		`{"status_code": 502}`, "exit status 137", "[Errno 111] Connection refused", "SQLSTATE[23000]", "ORA-00942", "E11000 duplicate key",
		"Aws::S3::Errors::NoSuchKey", "Mysql2::Error", "psycopg2.OperationalError", "Base64DecodeError", "OAuth2Error", "X509CertificateError",
		"S3UploadFailedError", "InvalidEC2InstanceID", "utf8 sha256 int64 x509 k8s", "ERR_SSL_TLSV1_ALERT", "handle_ActiveRecordNotFound",
	} {
		if got := Of(line); got != line {
			t.Errorf("%s becomes %s", line, got)
		}
	}
}

// A random id can look like a name by chance, so some kinds have a share that may be missed.
func TestRandomIDsShareAPattern(t *testing.T) {
	const hex, base32 = "0123456789abcdef", "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	const base62 = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	random := rand.New(rand.NewPCG(1, 2))
	draw := func(alphabet string, n int) string {
		id := make([]byte, n)
		for i := range id {
			id[i] = alphabet[random.IntN(len(alphabet))]
		}
		return string(id)
	}
	for _, c := range []struct {
		name, prefix string
		id           func() string
		mostMissed   int // of 1000
	}{
		{"number", "", func() string { return fmt.Sprint(random.IntN(1000)) }, 0},
		{"UUID", "", func() string {
			return strings.Join([]string{draw(hex, 8), draw(hex, 4), draw(hex, 4), draw(hex, 4), draw(hex, 12)}, "-")
		}, 0},
		{"ObjectId", "", func() string { return draw(hex, 24) }, 0},
		{"ULID", "", func() string { return "01" + draw(base32, 24) }, 0},
		{"Stripe", "cus_", func() string { return draw(base62, 14) }, 20},
	} {
		missed := 0
		for range 1000 {
			if Of("no item "+c.prefix+c.id()+" here") != "no item "+c.prefix+"<*> here" {
				missed++
			}
		}
		if missed > c.mostMissed {
			t.Errorf("%s: %d of 1000 ids are missed", c.name, missed)
		}
	}
}

func FuzzOf(f *testing.F) {
	f.Add("é 2026-12-29T13:00Zx 550e8400-e29b-41d4-a716-abcdefabcdef9 a@b.cd 503 Se")
	f.Fuzz(func(t *testing.T, line string) {
		pattern := Of(line)
		if pattern != line && !strings.Contains(pattern, Wildcard) || utf8.ValidString(line) && !utf8.ValidString(pattern) {
			t.Errorf("%q becomes %q", line, pattern)
		}
	})
}
