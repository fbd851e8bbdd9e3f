package replay

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"
)

// threeJobTable returns a table of the three jobs that every export below holds.
func threeJobTable(header, row string, arrivals, durations [3]string) string {
	text := header + "\n"
	for i, tenant := range []string{"a", "b", "a"} {
		text += fmt.Sprintf(row, arrivals[i], tenant, durations[i]) + "\n"
	}
	return text
}

var (
	threeJobs = []Job{{0, 1.5, 0}, {2, 1200.25, 1}, {60, 2, 0}}
	offsets   = [3]string{"0", "2", "60"}
	seconds   = [3]string{"1.5", "1200.25", "2"}
	plain     = threeJobTable("arrival,tenant,duration", "%s,%s,%s", offsets, seconds)
)

func tableWithArrivals(first, second, third string) string {
	return threeJobTable("arrival,tenant,duration", `"%s",%s,%s`, [3]string{first, second, third}, seconds)
}

func tableWithTimeLayout(layout string) string {
	at := time.Date(2026, time.March, 1, 13, 59, 30, 0, time.UTC)
	return tableWithArrivals(at.Format(layout), at.Add(2*time.Second).Format(layout), at.Add(time.Minute).Format(layout))
}

func tableWithDurations(name, first, second, third string) string {
	return threeJobTable("arrival,tenant,"+name, `%s,%s,"%s"`, offsets, [3]string{first, second, third})
}

func gzipped(text string) string {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return packed.String()
}

func TestExportsGiveTheSameJobs(t *testing.T) {
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(plain, ",", "\t"))
	if err != nil {
		t.Fatal(err)
	}
	const periods = "id,account_id,created_at,started_at,finished_at\n" +
		"3,a,2026-03-01 10:01:00+00,2026-03-01 10:05:00+00,2026-03-01 10:05:02+00\n" +
		"1,a,2026-03-01 10:00:00+00,2026-03-01 10:00:01+00,2026-03-01 10:00:02.5+00\n" +
		"2,b,2026-03-01 11:00:02+01,2026-03-01 10:00:03+00,2026-03-01 10:20:03.25+00\n"
	for name, c := range map[string]struct {
		text string
		Format
		note string
	}{
		"plain":                 {text: plain},
		"gzip":                  {text: gzipped(plain)},
		"UTF-16 with tabs":      {text: utf16},
		"carriage returns":      {text: strings.ReplaceAll("A title\n"+plain, "\n", "\r")},
		"a title and gaps":      {text: "Jobs, March\nsep=,\n,,\n" + strings.Replace(plain, "\n2,", "\n  \n,,\n2,", 1) + ",,\n"},
		"spaces, more commas":   {text: threeJobTable("Arrival , Tenant , Duration ,", `%s , %s , "%s",`, offsets, seconds)},
		"joined files":          {text: strings.Replace(plain, "\n2,", "\narrival,tenant,duration\n2,", 1)},
		"a total":               {text: plain + "62,Total,1203.75\n", note: "row 5 is left out"},
		"a total on the left":   {text: plain + "Total,,1203.75\n", note: "row 5 is left out"},
		"psql":                  {text: threeJobTable(" arrival | tenant | duration | args\n---+---+---+---", ` %s | %s | %s | {"a": 1, "b": 2}`, offsets, seconds) + "(3 rows)\n"},
		"mysql":                 {text: threeJobTable("+--+\n| arrival | tenant | duration |\n+--+", "| %s | %s | %s |", offsets, seconds) + "+--+\n3 rows in set (0.00 sec)\n"},
		"decimal commas":        {text: threeJobTable("arrival;tenant;duration", "%s;%s;%s", offsets, [3]string{"1,500", "1.200,25", "2"}), note: "comma"},
		"semicolons and points": {text: threeJobTable("arrival;tenant;duration", "%s;%s;%s", offsets, [3]string{"1.500", "1200.250", "2.000"})},
		"jobs without a tenant": {text: strings.Replace(strings.Replace(plain, ",a,", ",,", 1), ",a,", ",NULL,", 1), note: "without a tenant"},
		"spaced thousands":      {text: tableWithDurations("duration", "1,5", "1\u00a0200,25", "2,0E+00"), note: "comma"},
		"thousands":             {text: tableWithDurations("duration", "1.5", "1,200.25", "2")},
		"thousands, by flag":    {text: tableWithDurations("duration_ms", "1,500", "1,200,250", "2,000"), Format: Format{Decimal: DecimalPoint}, note: "duration_ms"},
		"a unit in brackets":    {text: tableWithDurations("Run time (ms)", "1500", "1200250", "2000"), note: "Run time"},
		"a unit in camel case":  {text: tableWithDurations("durationMs", "1500", "1200250", "2000"), note: "durationMs"},
		"a unit by flag":        {text: tableWithDurations("took", "1500", "1200250", "2000"), Format: Format{Duration: "Took", DurationUnit: time.Millisecond}, note: "took"},
		"intervals":             {text: tableWithDurations("duration", "00:00:01.5", "0 days 00:20:00.250000", "0 00:00:02,0")},
		"durations with units":  {text: tableWithDurations("duration", "1500 ms", "PT20M0.25S", "2s")},
		"Unix milliseconds":     {text: tableWithArrivals("1772359200000", "1772359202000", "1772359260000")},
		"Unix nanoseconds":      {text: tableWithArrivals("1772359200000000000", "1772359202000000000", "1772359260000000000")},
		"one unit for a column": {text: tableWithArrivals("9999999000", "10000001000", "10000059000"), note: "all read as milliseconds"},
		"RFC 3339":              {text: tableWithTimeLayout(time.RFC3339)},
		"no zone":               {text: tableWithTimeLayout("2006-01-02 15:04:05.0000000")},
		"no zone, with a T":     {text: tableWithTimeLayout("2006-01-02T15:04:05")},
		"Rails":                 {text: tableWithTimeLayout("2006-01-02 15:04:05 MST")},
		"German dates":          {text: tableWithTimeLayout("02.01.2006 15:04:05")},
		"a month's name":        {text: tableWithTimeLayout("Jan 2, 2006, 3:04:05 PM")},
		"one ambiguous day":     {text: tableWithTimeLayout("1/2/2006 3:04:05 PM")},
		"only day first fits":   {text: tableWithArrivals("12/03/26 23:59:30", "12/03/26 23:59:32", "13/03/26 0:00:30")},
		"only month first fits": {text: tableWithArrivals("3/12/2026 23:59:30", "3/12/2026 23:59:32", "3/13/2026 0:00:30")},
		"an order by flag":      {text: tableWithArrivals("1/3/2026 23:59:30", "1/3/2026 23:59:32", "2/3/2026 0:00:30"), Format: Format{Dates: DayFirst}},
		"starts and ends":       {text: periods, note: `duration is "finished_at minus started_at"`},
		"unfinished jobs":       {text: periods + "4,c,2026-03-01 10:01:00+00,,\n5,c,2026-03-01 10:01:00+00,2026-03-01 10:01:00+00,\\N\n", note: "2, first row 5"},
		"ends only":             {text: threeJobTable("end_timestamp,app,duration", "%s,%s,%s", [3]string{"1.5", "1202.25", "62"}, seconds), note: "end_timestamp minus duration"},
		"no header":             {text: strings.SplitN(plain, "\n", 2)[1], Format: Format{Arrival: "1", Tenant: "2", Duration: "3"}, note: "column 2"},
		"a number and a header": {text: threeJobTable("arrival,,duration", "%s,%s,%s", offsets, seconds), Format: Format{Tenant: "2"}, note: "column 2"},
		"a flag over a name":    {text: threeJobTable("arrival,shop,duration,tenant", "%s,%s,%s,x", offsets, seconds), Format: Format{Tenant: "shop"}, note: "shop"},
		"as many as allowed":    {text: plain, Format: Format{MaxJobs: 3}},
	} {
		t.Run(name, func(t *testing.T) {
			trace, err := Read(strings.NewReader(c.text), c.Format)
			if err != nil {
				t.Fatal(err)
			}
			same := func(got, want Job) bool {
				return math.Abs(got.Arrival-trace.Jobs[0].Arrival-want.Arrival) < 1e-5 && math.Abs(got.Duration-want.Duration) < 1e-5 && got.Tenant == want.Tenant
			}
			if !slices.EqualFunc(trace.Jobs, threeJobs, same) || trace.Tenants != 2 {
				t.Errorf("got %+v", trace)
			}
			if notes := strings.Join(trace.Notes, "\n"); !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
				t.Errorf("the notes are %q, want %q", notes, c.note)
			}
		})
	}
}

func TestArrivalsKeepTheirProportionsInAnyOrder(t *testing.T) {
	for _, rows := range []string{"0,a,1\n4e9,b,1\n4e12,c,1\n4e15,d,1\n", "4e15,d,1\n0,a,1\n4e12,c,1\n4e9,b,1\n"} {
		for _, column := range []string{"arrival", "start"} {
			trace, err := Read(strings.NewReader(column+",tenant,duration\n"+rows), Format{})
			if err != nil {
				t.Fatal(err)
			}
			if !slices.EqualFunc(trace.Jobs, []float64{0, 4e3, 4e6, 4e9}, func(j Job, want float64) bool { return math.Abs(j.Arrival-want) < 1e-3 }) {
				t.Errorf("%s %q: got %+v", column, rows, trace.Jobs)
			}
		}
	}
}

func TestATenantMayBeCalledTotal(t *testing.T) {
	trace, err := Read(strings.NewReader("arrival,tenant,duration\n0,Total,1\n1,a,1\n2,Total,1\n"), Format{})
	if err != nil || len(trace.Jobs) != 3 {
		t.Errorf("got %+v, %v", trace, err)
	}
}

func TestASpreadsheetsDays(t *testing.T) {
	const text = "tenant,start,end\na,46082.5,46082.75\n"
	if _, err := Read(strings.NewReader(text), Format{}); err == nil || !strings.Contains(err.Error(), "--time-unit d") {
		t.Errorf("without a unit: %v", err)
	}
	if trace, err := Read(strings.NewReader(text), Format{TimeUnit: 24 * time.Hour}); err != nil || trace.Jobs[0].Duration != 6*3600 {
		t.Errorf("in days: %+v, %v", trace, err)
	}
}

func TestWhatCannotBeReadNamesTheCure(t *testing.T) {
	var crowd strings.Builder
	for i := range DefaultMaxJobs/jobsPerTenant + 1 {
		fmt.Fprintf(&crowd, "0,%d,1\n", i)
	}
	for _, c := range []struct {
		text string
		Format
		want string
	}{
		{text: "", want: "no jobs"},
		{text: "PK\x03\x04", want: "save the table as CSV"},
		{text: "[\n {\"arrival\": 1}]", want: "JSON"},
		{text: gzipped(plain)[:40], want: "unexpected EOF"},
		{text: "Title\nwhen;shop;duration\n", want: `no column "arrival"; its columns are "when, shop, duration": choose one with --arrival`},
		{text: "created_at,shop,duration\n", want: "--tenant"},
		{text: "created_at,tenant,finished_at\n", want: "--start and --end"},
		{text: plain, Tenant: "shop", want: `--tenant: the table has no column "shop"`},
		{text: plain, MaxJobs: 2, want: "more than 2 jobs"},
		{text: plain + crowd.String(), want: "more than 100000 tenants"},
		{text: "Title\n\n" + plain + "3,a,1,5\n", want: "row 7 has the wrong number of fields, 4 instead of 3"},
		{text: "Title\n" + plain + "3,\"a,1\n", want: "row 6: extraneous or missing"},
		{text: tableWithDurations("duration", "1,500", "1", "1"), want: "--decimal comma or"},
		{text: tableWithDurations("duration", "1.5", "1,5", "1"), want: `row 3: duration "1,5": the table's decimal mark is the point`},
		{text: "arrival;tenant;duration\n0;a;950\n1;a;1.200\n", want: "the point in 1.200 can mean"},
		{text: tableWithDurations("duration", "1:30", "1", "1"), want: "minutes and seconds"},
		{text: tableWithDurations("duration", "#DIV/0!", "1", "1"), want: "write a number of seconds"},
		{text: tableWithDurations("duration", "", "NULL", "n/a"), want: "every row lacks a time"},
		{text: tableWithArrivals("1/3/2026 10:00", "2/3/2026 10:00", "3/3/2026 10:00"), want: "--dates dmy or"},
		{text: tableWithArrivals("13/3/2026 10:00", "3/13/2026 10:00", "3/3/2026 10:00"), want: "if dates start with the day, row 3"},
		{text: tableWithArrivals("2026-03-01 10:00:00", "2026-03-01T10:00:00Z", "0"), want: "write all values in the same format"},
		{text: tableWithArrivals("2026-03-01", "0", "0"), want: "no time of day"},
		{text: "tenant,start,end\na,0,5000000000\nb,20000000000,30000000000\n", want: "row 3: start \"20000000000\": the numbers in this column seem to have different units"},
		{text: "tenant,duration,end\na,1,1772359200000\nb,1,1772359201\n", want: "use --time-unit"},
		{text: "tenant,start,end\na,5,4\n", want: "row 2: the job ends before it starts"},
	} {
		if _, err := Read(strings.NewReader(c.text), c.Format); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.200q: got %v, want %s", c.text, err, c.want)
		}
	}
}

func TestAnAmbiguousCellsErrorEndsWithItsAdvice(t *testing.T) {
	for text, want := range map[string]string{
		tableWithDurations("duration", "5M", "1", "1"): "days such as 30d",
		tableWithArrivals("2026-03-01", "0", "0"):      "such as T00:00:00Z",
	} {
		if _, err := Read(strings.NewReader(text), Format{}); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%q: got %v, want an error that ends with %q", text, err, want)
		}
	}
}
