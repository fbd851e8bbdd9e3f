package selection

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"fmt"
	"net/url"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/payload"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const uuid = "0c4711aa-6f0e-4d0b-9a55-3f6d2a1b7e90"

func celery(body, headers string) string {
	return fmt.Sprintf(`{"body":%q,"headers":{"id":%q%s},"properties":{"delivery_info":{}}}`, base64.StdEncoding.EncodeToString([]byte(body)), uuid, headers)
}

func deflated(text string) string {
	var b bytes.Buffer
	w := zlib.NewWriter(&b)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.String()
}

func TestASearchFindsWhatAWorkerWouldSee(t *testing.T) {
	const task = `,"task":"t"`
	chained := `[[17], {"name": "M\u00fcller"}, {"chain": [{"options": {"task_id": "` + uuid + `"}}]}]`
	zipped, _ := payload.Compress([]byte(strings.Repeat("Müller ", 100)), 0)
	django := `{"task":"shop.mail4711","args":[17],"kwargs":{"name":"M\u00fcller"},"queue":"q","enqueued_at":"2027"}`
	activeJob := `{"job_class":"Mail","job_id":"` + uuid + `","arguments":[17,"Müller"]}`
	for _, c := range []struct {
		name, payload, text string
		want                Outcome
	}{
		{"case", "Dear MÜLLER", "müller", Present},
		{"sharp s", "Hauptstraße", "STRASSE", Present},
		{"a decomposed name", "Re\u0301sume\u0301.pdf", "résumé", Present},
		{"a decomposed text", `{"file":"R\u00e9sum\u00e9.pdf"}`, "re\u0301sume\u0301", Present},
		{"an escaped accent", `{"file":"Re\u0301sume\u0301.pdf"}`, "résumé", Present},
		{"a part of a syllable", "\u1112\u1161\u11ab", "하", Absent},
		{"final sigma", "ΟΔΟΣ", "οδος", Present},
		{"another text", "Dear Meier", "müller", Absent},
		{"an empty payload", "", "a", Absent},
		{"binary", "\x00\xffOrder\xfe", "order", Present},
		{"an escape", `{"name":"M\u00FCller"}`, "Müller", Present},
		{"a surrogate pair", `["\ud83d\ude00"]`, "😀", Present},
		{"broken escapes", `["\ud83d x \q \u12", "end\`, `\q \u12`, Present},
		{"quotes and slashes", `{"a":"say \"a\/b\""}`, `"a/b"`, Present},
		{"a backslash", `{"a":"C:\\new"}`, `c:\new`, Present},
		{"JSON in JSON", `{"a":"{\"name\":\"M\\u00fcller\"}"}`, "Müller", Present},
		{"a copied escape", `{"name":"M\u00fcller"}`, `M\u00fcller`, Present},
		{"the digits of an escape", `{"a":"1\u20132"}`, "2013", Absent},
		{"a member", `{"order":4711}`, `"order":4711`, Present},
		{"plain text has no escapes", `C:\new`, `\new`, Present},
		{"gzip", string(zipped), "müller", Present},
		{"damaged gzip", string(zipped[:20]), "müller", Unsearched},
		{"Celery's arguments", celery(chained, task), "müller", Present},
		{"Celery's ids", celery(chained, task), "4711", Absent},
		{"Celery's compression", celery(deflated(chained), task+`,"compression":"application/x-gzip"`), "müller", Present},
		{"Celery's protocol 1", celery(`{"task":"t","id":"`+uuid+`","args":[17],"kwargs":{}}`, ""), "17", Present},
		{"the id of protocol 1", celery(`{"task":"t","id":"`+uuid+`","args":[17],"kwargs":{}}`, ""), "4711", Absent},
		{"a UUID as an argument", celery(`[[{"__type__":"uuid"}],{},{}]`, task+`,"argsrepr":"(UUID('ab-cd'),)"`), "ab-cd", Present},
		{"a pickle", celery("\x80\x04", task+`,"argsrepr":"(17,)","kwargsrepr":"{}"`), "17", Present},
		{"a pickle without it", celery("\x80\x04"+uuid, task+`,"argsrepr":"(17,)","kwargsrepr":"{}"`), "4711", Absent},
		{"a long pickle", celery("\x80\x04", task+`,"argsrepr":"(17, ...)","kwargsrepr":"{}"`), "18", Unsearched},
		{"Django's arguments", django, "müller", Present},
		{"Django's other fields", django, "4711", Absent},
		{"Active Job's arguments", activeJob, "müller", Present},
		{"Active Job's id", activeJob, "4711", Absent},
		{"an app's own job_class", `{"job_class":"gold","order":4711}`, "4711", Present},
	} {
		if got := NewText(c.text).In([]byte(c.payload)); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
		if match := NewText(c.text).Around([]byte(c.payload)); (match != nil) != (c.want == Present) {
			t.Errorf("%s: the match is %+v", c.name, match)
		}
	}
}

func TestTheTextAroundAMatch(t *testing.T) {
	long := strings.Repeat("é", matchContext)
	for _, c := range []struct{ payload, text, want string }{
		{`{"order":147110}`, "4711", `{"order":1[4711]0}`},
		{`147110, 4711`, "4711", `147110, [4711]`},
		{`{"to":"J\u00f6rg M\u00fcller"}`, "MÜLLER", `{"to":"Jörg [Müller]"}`},
		{"\u0130\u212a Mu\u0308ller, Straße 1", "strasse", "İK Müller, [Straße] 1"},
		{"\xff4711\xfe", "4711", "\ufffd[4711]\ufffd"},
		{"a" + long + "x" + long + "b", "x", "…" + long + "[x]" + long + "…"},
	} {
		m := NewText(c.text).Around([]byte(c.payload))
		if got := m.Before + "[" + m.Text + "]" + m.After; got != c.want {
			t.Errorf("%q in %q: got %q, want %q", c.text, c.payload, got, c.want)
		}
	}
}

func TestAJobAndItsDeadLetterMatchTheSameFilters(t *testing.T) {
	at := time.Unix(1_800_000_000, 0)
	letter := api.DeadLetter{ID: "a", Key: "acme", Kind: "mail", Reason: "rejected", LastError: "no order 17\ntrace", DiedAt: at}
	job := api.Job{ID: "a", Key: "acme", Kind: "mail", Reason: "rejected", State: api.JobDead, EndedAt: at, Attempts: []api.JobAttempt{{Error: "timeout"}, {Error: letter.LastError}}}
	for want, filters := range map[bool][]Filter{
		true: {{}, {ID: "a", Key: new("acme"), Kind: "mail", Reason: "rejected", Error: "trace", Since: at, Until: at, Group: GroupOf("mail", "no order 18").String()}},
		false: {
			{ID: "b"}, {Key: new("")}, {Kind: "sms"}, {Reason: "evicted"}, {Error: "timeout"}, {Since: at.Add(1)}, {Until: at.Add(-1)},
			{Group: GroupOf("sms", "no order 17").String()},
		},
	} {
		for _, f := range filters {
			if f.SelectsJob(&job) != want || f.SelectsLetter(&letter) != want {
				t.Errorf("%+v: job %v, letter %v, want %v", f, f.SelectsJob(&job), f.SelectsLetter(&letter), want)
			}
		}
	}
	for _, f := range []Filter{{Since: at}, {Until: at}, {Group: GroupOf("", "").String()}} {
		if f.SelectsJob(&api.Job{State: api.JobWaiting}) {
			t.Errorf("%+v selects a job that has not run", f)
		}
	}
}

func TestParametersThatCannotSelectAreRefused(t *testing.T) {
	for query, want := range map[string]string{
		"state=Canceled&slowest=3&since=1h": "<nil>", "state=gone": "not a job state", "error=": "is empty", "group=1": "not the id", "reason=x": "unknown",
		"slowest=0": "from 1 to 1000", "slowest=1001": "from 1 to 1000", "slowest=1&state=running": "running job has not", "since=1h&until=2h": "is after",
	} {
		values, _ := url.ParseQuery(query)
		if got := fmt.Sprint(Read(new(api.JobQuery), values, time.Now())); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
}

func TestATextIsFoundAnywhereInALongPayload(t *testing.T) {
	text := NewText("résumé 4711")
	for before := 32<<10 - 20; before < 32<<10+5; before++ {
		data := strings.Repeat("x", before) + "RE\u0301SUME\u0301 4711" + strings.Repeat("é", 40_000)
		if got := text.In([]byte(data)); got != Present {
			t.Errorf("after %d bytes: got %d", before, got)
		}
	}
}

func TestASearchExpandsAPayloadOnlyUpToItsLimit(t *testing.T) {
	longtest.Only(t) // the race detector's build allocates more
	const compressed = `,"task":"t","compression":"application/x-gzip","argsrepr":"secret","kwargsrepr":"secret"`
	for size, want := range map[int]Outcome{7 << 20: Present, 40 << 20: Unsearched} {
		plain := `[["` + strings.Repeat("x", size) + `\"4711\""],{}]`
		zipped, _ := payload.Compress([]byte(plain), 0)
		for name, data := range map[string][]byte{"gzip": zipped, "Celery": []byte(celery(deflated(plain), compressed))} {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			got := NewText("4711").In(data)
			runtime.ReadMemStats(&after)
			if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; got != want || allocated > 48 {
				t.Errorf("%s of %d MiB: got %d after allocating %d MiB, want %d", name, size>>20, got, allocated, want)
			}
		}
	}
}

func BenchmarkSearch(b *testing.B) {
	for name, word := range map[string]string{"ASCII": "Meier", "accents": "Müller"} {
		b.Run(name, func(b *testing.B) {
			data, text := []byte(`{"mail":"`+strings.Repeat("Dear "+word+", here is your invoice. ", 30)+`"}`), NewText("4711")
			b.SetBytes(int64(len(data)))
			for b.Loop() {
				text.In(data)
			}
		})
	}
}
