package parse

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"
)

// parsers give each result in a canonical spelling.
var parsers = map[string]func(string) (string, error){
	"duration": printed(Duration),
	"int":      printed(Int),
	"float":    printed(Float),
	"weight":   printed(Weight),
	"bool":     printed(Bool),
	"size":     printed(Size),
	"level":    printed(func(s string) (int, error) { return Level(s, 4, []string{"high", "bulk", "low", "BULK"}) }),
	"time": func(s string) (string, error) {
		t, err := Time(s)
		if utc := t.UTC(); utc.Year() > 0 && utc.Year() < 9999 {
			t = utc
		}
		return t.Format(time.RFC3339Nano), err
	},
	"rate": func(s string) (string, error) {
		r, err := Rate(s)
		return fmt.Sprintf("%d/%v", r.Count, r.Per), err
	},
}

func printed[T any](read func(string) (T, error)) func(string) (string, error) {
	return func(s string) (string, error) {
		v, err := read(s)
		return fmt.Sprint(v), err
	}
}

// spellings lists inputs, with | between them, by their result. A result with ! is part of the error.
var spellings = []struct{ kind, want, inputs string }{
	{"duration", "1h30m0s", "90m|1.5h|1h 30m|90 min|90\u00a0Minutes|1 hour, 30 minutes|PT1H30M|pt90m|1:30:00| 5400S |5.4e3s|5_400s|+90mins"},
	{"duration", "168h0m0s", "7d|7D|1w|7 days|6d24h|P7D|P1W|7 days, 0:00:00"},
	{"duration", "0s", "0|0.0|0d"},
	{"duration", "-24h0m0s", "-1d"},
	{"duration", "!needs a unit", "30|1.5|1e3"},
	{"duration", "!months", "5M|1y|P1M|2 months"},
	{"duration", "!comma", "1,5s"},
	{"duration", "!hours and minutes", "1:30"},
	{"duration", "!range", "999999d|1e999s|1e-99s"},
	{"duration", "!such as", "|s|P|1h30|soon|1h1,5m|--1d"},
	{"int", "1000000", "1e+06|1E6|1_000_000|1,000,000|1 000 000|1'000'000|1000000.0|1M|1000k|+1000000"},
	{"int", "10", "010|010.0"},
	{"int", "!thousands", "1,000|1.000|1,5|100.000"},
	{"int", "!whole", "1.5|0x10|1m|NaN|1/1||_1"},
	{"int", "!range", "1e19|9223372036854775808"},
	{"float", "0.15", ".15|15%|15 %|1.5e-1"},
	{"float", "!such as", "NaN|inf"},
	{"weight", "0.5", ".5|5e-1|+0.5|0.50001"},
	{"weight", "!range", "0|-1|1000.0001|1e-9|4294968"},
	{"bool", "true", "True|YES|on|1"},
	{"bool", "false", "FALSE|no|Off|0"},
	{"size", "67108864", "64Mi|64MiB|64 MiB|64mib|0.0625Gi|6.7108864e+07|67108864B|67108864 bytes"},
	{"size", "!write 64MiB", "64MB|64M|64m|64 mb"},
	{"size", "!range", "9999999TiB|0.00001Ki"},
	{"size", "!in bytes", "1.5|MiB||big"},
	{"rate", "100/1m0s", "100/m|100/min|100 / Minute|100 per minute|100/60s|100/1m|100rpm|100 RPM|100r/m|1e2/m|0.1k/m|500/5m|100 jobs/min"},
	{"rate", "30/1m0s", "0.5/s|1/2s"},
	{"rate", "5/24h0m0s", "5/d|5/day|35/week"},
	{"rate", "!whole number per", "1/7s"},
	{"rate", "!months", "5/month|5/M"},
	{"rate", "!such as", "100|/s|100/|x/s"},
	{"level", "2", "2|2.0|Low| LOW |p2|02"},
	{"level", "3", "BULK"},
	{"level", "!bulk or BULK", "Bulk"},
	{"level", "!range", "4|-1"},
	{"time", "2026-12-01T08:00:00.25Z", "2026-12-01 10:00:00.250000+02:00|1796112000.25|1796112000250"},
	{"time", "2026-12-01T08:00:00Z", "2026-12-01t08:00:00z|2026-12-01T08:00Z|2026-12-01T10:00:00+0200|2026-12-01 10:00:00+02|2026-12-01 08:00:00 UTC|" +
		"2026-12-01 09:00:00 +0100 CET m=+0.1|2026-12-01T09:00+01:00[Europe/Berlin]|20261201T080000Z|Tue, 01 Dec 2026 08:00:00 GMT|" +
		"Tue Dec 01 2026 09:00:00 GMT+0100 (Central European Time)|Tue Dec  1 08:00:00 UTC 2026|1796112000"},
	{"time", "!time zone", "2026-12-01 10:00:00|2026-12-01T10:00|2026-12-01|2026-12-01 10:00:00 CST"},
	{"time", "!ambiguous", "01/02/2026 10:00"},
	{"time", "!no such date", "2026-02-30 10:00Z"},
}

func TestSpellings(t *testing.T) {
	for _, c := range spellings {
		for input := range strings.SplitSeq(c.inputs, "|") {
			got, err := parsers[c.kind](input)
			right := err == nil && got == c.want
			if cause, refused := strings.CutPrefix(c.want, "!"); refused {
				right = err != nil && strings.Contains(err.Error(), cause)
			}
			if !right {
				t.Errorf("%s %q: got %s (%v), want %s", c.kind, input, got, err, c.want)
			}
		}
	}
}

func TestEverySpellingOfARandomValueAgrees(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		same := func(kind string, want any, inputs ...string) {
			for _, input := range inputs {
				if got, err := parsers[kind](input); err != nil || got != fmt.Sprint(want) {
					t.Fatalf("seed %d: %s %q: got %s (%v), want %v", seed, kind, input, got, err, want)
				}
			}
		}
		d, h, m, s := r.Int64N(4000), r.Int64N(24), r.Int64N(60), r.Int64N(60)
		span := time.Duration(((d*24+h)*60+m)*60+s) * time.Second
		for _, format := range []string{"%dd%dh%dm%ds", "P%dDT%dH%dM%dS", "%d days, %d:%02d:%02d", "%d days %d hr %d min %d sec"} {
			same("duration", span, fmt.Sprintf(format, d, h, m, s))
		}
		n := r.Int64N(1 << 40)
		same("int", n, strconv.FormatFloat(float64(n), 'e', -1, 64), fmt.Sprint(n, ".0"))
		same("size", n<<10, fmt.Sprint(n, "Ki"), fmt.Sprintf("%.10f MiB", float64(n)/1024))
		same("rate", fmt.Sprint(n, "/1h0m0s"), fmt.Sprint(n, " per hour"), fmt.Sprintf("%d/%dh", n*(h%23+1), h%23+1))
		at := time.Unix(1e9+r.Int64N(3e9), 0).In(time.FixedZone("ABC", (r.IntN(96)-48)*900))
		same("time", at.UTC().Format(time.RFC3339), at.String(), at.Format(time.RFC1123Z), at.Format("20060102T150405Z0700"), fmt.Sprint(at.UnixMilli()))
	}
}

// FuzzValues checks that each parser reads its own result back, and keeps errors to one short line.
func FuzzValues(f *testing.F) {
	for _, c := range spellings {
		for input := range strings.SplitSeq(c.inputs, "|") {
			f.Add(input)
		}
	}
	f.Fuzz(func(t *testing.T, input string) {
		for kind, read := range parsers {
			got, err := read(input)
			if err != nil {
				if text := err.Error(); len(text) > 2*maxText || strings.ContainsAny(text, "\n\r\x1b") {
					t.Errorf("%s %q: the error is %q", kind, input, text)
				}
			} else if again, err := read(got); err != nil || again != got {
				t.Errorf("%s %q is %s, and that is %s (%v)", kind, input, got, again, err)
			}
		}
	})
}
