package dbtest

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// listOf returns a JSON array that has the value count times.
func listOf(count int, value string) string {
	return "[" + strings.Repeat(value+",", count-1) + value + "]"
}

func TestPublishRefusesWhatJSONBExpandsBeyondAnyJob(t *testing.T) {
	t.Parallel()
	d, lite := newDatabase(t, outbox.Postgres), newDatabase(t, outbox.SQLite)
	tx := d.begin()
	for _, payload := range []string{
		listOf(511, "1e131071"), listOf(512, "1e131071"), listOf(4095, "-1E-16383"), listOf(4096, "0e-16383"),
		listOf(600, "0e131071"), listOf(600, `"1e131071"`), listOf(600, `"\",1e131071"`), listOf(512, "0.001e131071"),
	} {
		var fits bool
		check(t, d.QueryRow("select octet_length($1::text::jsonb::text) <= 64 << 20", payload).Scan(&fits))
		job := outbox.NewJob("mail", client.Message{Data: []byte(payload)})
		if err := d.box(nil).Publish(t.Context(), tx, job); (err == nil) != fits || err != nil && !strings.Contains(err.Error(), "as strings") {
			t.Errorf("%.40s of %d bytes: got %v, but PostgreSQL says that fits is %v", payload, len(payload), err, fits)
		}
		lite.commit(job) // SQLite keeps the text
	}
	check(t, tx.Commit())
}

func TestARowThatExpandsBeyondAnyJobIsNamedAndBlocksNothing(t *testing.T) {
	t.Parallel()
	d, a, written := newDatabase(t, outbox.Postgres), startAgent(t), ledger{}
	d.commit(written.next(1, "mail", "acme")...)
	const insert = "insert into outbox (queue, tenant, payload, options) values ('mail', 'acme', $1::text::jsonb, $2::text::jsonb)"
	d.exec(insert, listOf(8400, "1e131071"), "{}")
	d.exec(insert, `{"a": `+listOf(70_000, "0e-16383")+"}", "{}")
	d.exec(insert, "{}", `{"cost": `+listOf(8400, "-1e131071")+"}")
	d.commit(written.next(2, "mail", "acme", "globex")...)
	published, err := d.box(a.Client).RelayOnce(t.Context(), d.DB)
	expect.Equal(t, "published rows", published, 3)
	expectCode(t, err, api.CodePayloadTooLarge)
	for id := range strings.FieldsSeq(d.text("select string_agg(id::text, ' ') from outbox")) {
		if !strings.Contains(err.Error(), id) {
			t.Errorf("the error does not name the row %s: %v", id, err)
		}
	}
	expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), written.want)
}

func TestLargeNumbersAndDeepPayloadsThatFitAreRelayed(t *testing.T) {
	t.Parallel()
	d, a := newDatabase(t, outbox.Postgres), startAgent(t)
	deep := strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000)
	for _, payload := range []string{"1e131071", "1e-16383", deep} {
		d.commit(outbox.NewJob("mail", client.Message{Data: []byte(payload)}))
	}
	d.relayOnce(a.Client)
	var sizes []int
	for _, job := range a.jobs("mail") {
		sizes = append(sizes, len(job.Payload()))
	}
	expect.Equal(t, "the sizes of the jobs", sizes, []int{131072, 16385, len(deep)})
}
