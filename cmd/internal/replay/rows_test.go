package replay

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestQuotesInPrintedTablesLoseNoRow(t *testing.T) {
	for name, remarks := range map[string][3]string{
		"a quoted word":            {`"amount" is required`, "ok", "ok"},
		"an unclosed quote":        {`"amount is required`, "ok", `"and`},
		"a later quote":            {`"amount is required`, "ok", `a disk of 3.5"`},
		"a quote alone":            {`"`, `"`, `""`},
		"JSON":                     {`"a": 1`, `{"a": "b"}`, `"text"`},
		"a quoted separator":       {`"a|b"`, `"say ""a|b"""`, `"amount" is required`},
		"a quoted cell with lines": {"\"first\n\n\"\"second\"\"|\nthird\"", "ok", "\"one\r\ntwo\""},
	} {
		for _, layout := range []string{"%[1]s|%[2]s|%[3]s|%[4]s\n", "%[4]s|%[1]s|%[2]s|%[3]s\r\n", "| %[1]s | %[2]s | %[4]s  | %[3]s |\n"} {
			for _, separator := range []string{"|", "\t"} {
				text := fmt.Sprintf(layout, "arrival", "tenant", "duration", "error")
				for i, tenant := range []string{"a", "b", "a"} {
					text += fmt.Sprintf(layout, offsets[i], tenant, seconds[i], remarks[i])
				}
				text = strings.ReplaceAll(text, "|", separator)
				if trace, err := Read(strings.NewReader(text), Format{}); err != nil || !slices.Equal(trace.Jobs, threeJobs) {
					t.Errorf("%s: %q gives %+v, %v", name, text, trace, err)
				}
			}
		}
	}
}

func TestQuotesInTwoCellsDoNotJoinThem(t *testing.T) {
	trace, err := Read(strings.NewReader("error|arrival|tenant|duration|size\n\"no|0|a|1.5|3\"\n"), Format{})
	if err != nil || !slices.Equal(trace.Jobs, threeJobs[:1]) {
		t.Errorf("got %+v, %v", trace, err)
	}
}

func TestAnUnclosedQuoteIsRefusedEarly(t *testing.T) {
	for _, separator := range []string{",", ";", "\t", "|"} {
		row := "2,a," + strings.Repeat("1", 100) + "\n"
		text := "Title\narrival,tenant,duration\n0,a,1\n\"1\n" + strings.Repeat(row, 2*maxRowSize/len(row))
		in := strings.NewReader(strings.ReplaceAll(text, ",", separator))
		_, err := Read(in, Format{})
		if err == nil || !strings.Contains(err.Error(), "row 4: ") || !strings.Contains(err.Error(), "quote") || in.Len() < maxRowSize/2 {
			t.Errorf("separator %q: %d bytes are unread, error %v", separator, in.Len(), err)
		}
	}
}

func TestTheLimitAppliesToEachRow(t *testing.T) {
	for _, separator := range []string{",", "|"} {
		row := `0,a,1,"` + strings.Repeat(strings.Repeat("x", 1023)+"\n", maxRowSize/1024*3/4) + "\"\n"
		trace, err := Read(strings.NewReader(strings.ReplaceAll("arrival,tenant,duration,payload\n"+row+row, ",", separator)), Format{})
		if err != nil || len(trace.Jobs) != 2 {
			t.Errorf("separator %q: got %+v, %v", separator, trace, err)
		}
	}
}
