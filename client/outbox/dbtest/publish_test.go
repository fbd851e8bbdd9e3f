package dbtest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func expectCode(t *testing.T, err error, want api.Code) {
	t.Helper()
	if got, ok := errors.AsType[*api.Error](err); !ok || got.Code != want {
		t.Errorf("got the error %v, want the code %s", err, want)
	}
}

const fullQueue = "name: mail, fair_share: true, priority_levels: [high, low], plans: {premium: {in_flight: 9}}"

// everyOption returns a message with all options that can be combined. Its payload has the form that jsonb gives it.
func everyOption() client.Message {
	return client.Message{
		Data: []byte(`{"a": "<é\n😀\\u0000\">", "b": 12345678901234567890}`), Key: "a/b 'c' é", Priority: "high", ID: "17", Kind: "email",
		ContentType: "application/vnd.shop+json", Cost: 7, Lock: "doc 17", LockLimit: 2, Plan: "premium", Weight: "2.5",
		Dedup: client.DedupWindow, TTL: time.Hour, Compress: "gzip", Timeout: time.Minute,
		Headers: map[string]string{"Region": "eu", "traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"},
	}
}

// expectEveryOption checks that the next job of the queue mail is everyOption, and settles it.
func expectEveryOption(t *testing.T, a *agent, id string) {
	t.Helper()
	want := everyOption()
	check(t, a.Work(t.Context(), "mail", 1, func(_ context.Context, m *client.Message) error {
		expect.Equal(t, "the job",
			[]any{string(m.Data), m.Key, m.Priority, m.ID, m.Kind, m.ContentType, m.Cost, m.Lock, m.LockLimit, m.Headers, m.TimeoutAt.IsZero()},
			[]any{string(want.Data), want.Key, "0", id, want.Kind, want.ContentType, want.Cost, want.Lock, want.LockLimit,
				map[string]string{"region": "eu", "traceparent": want.Headers["traceparent"]}, false})
		return nil
	}, client.Limit(1)))
}

func TestAJobKeepsItsOptionsWithEachDriver(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		a := startAgent(t, fullQueue)
		box, pools := d.box(a.Client), map[string]*sql.DB{d.driver: d.DB}
		if d.dialect == outbox.Postgres {
			pools["pq"] = d.open("postgres", d.source)
			for _, mode := range []string{"exec", "simple_protocol"} { // these prepare nothing, for a pooler
				pools[mode] = d.open("pgx", d.source+"&default_query_exec_mode="+mode)
			}
		}
		for name, db := range pools {
			m := everyOption()
			m.ID = name
			tx, err := db.Begin()
			check(t, err)
			check(t, box.Publish(t.Context(), tx, outbox.NewJob("mail", m)))
			check(t, tx.Commit())
			stats, err := box.Stats(t.Context(), db)
			check(t, err)
			published, err := box.RelayOnce(t.Context(), db)
			check(t, err)
			if stats.Rows != 1 || published != 1 {
				t.Fatalf("%s: %d of %d rows were published, want 1 of 1", name, published, stats.Rows)
			}
			expectEveryOption(t, a, name)
		}
	})
}

func TestAPgxTransactionCommitsAndRollsBack(t *testing.T) {
	t.Parallel()
	d, a, written := newDatabase(t, outbox.Postgres), startAgent(t), ledger{}
	ctx, box := t.Context(), d.box(a.Client)
	pool, err := pgxpool.New(ctx, d.source)
	check(t, err)
	defer pool.Close()
	undo := errors.New("undo")
	expect.Equal(t, "the error of the rollback", pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		check(t, box.Publish(ctx, outbox.Pgx(tx), new(ledger).next(1, "mail", "rolled-back")...))
		return undo
	}), undo)
	check(t, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		return box.Publish(ctx, outbox.Pgx(tx), written.next(2, "mail", "acme")...)
	}))
	_, err = box.RelayOnce(ctx, stdlib.OpenDBFromPool(pool))
	check(t, err)
	expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), written.want)
}

func TestAJobsOwnOptionsDecideWhatIsADuplicate(t *testing.T) {
	t.Parallel()
	d, a := newDatabase(t, outbox.SQLite), startAgent(t)
	for _, data := range [][]byte{[]byte(`{"n":1}`), []byte(`{"n":2}`)} {
		d.commit(
			outbox.NewJob("mail", client.Message{Data: data, Key: "id", ID: "x"}),
			outbox.NewJob("mail", client.Message{Data: data, Key: "none", ID: "x", Dedup: client.DedupNone}),
			outbox.NewJob("mail", client.Message{Data: data, Key: "replace", ID: "x", Replace: "true"}))
		d.relayOnce(a.Client)
	}
	got := map[string][]int{}
	check(t, a.Work(t.Context(), "mail", 1, client.JSON(func(_ context.Context, m *client.Message, payload numbered) error {
		got[m.Key] = append(got[m.Key], payload.N)
		return nil
	}), client.UntilEmpty()))
	expect.Equal(t, "the jobs that ran", got, map[string][]int{"id": {1}, "none": {1, 2}, "replace": {2}})
}

func manyHeaders(count int) map[string]string {
	headers := map[string]string{}
	for i := range count {
		headers[fmt.Sprint("h", i)] = "x"
	}
	return headers
}

func withTrace(headers map[string]string) map[string]string {
	headers["traceparent"], headers["tracestate"] = everyOption().Headers["traceparent"], "x=1"
	return headers
}

func TestPublishRefusesWhatTheAgentRefuses(t *testing.T) {
	t.Parallel()
	d, a := newDatabase(t, outbox.SQLite), startAgent(t, "name: mail, fair_share: true", "name: "+strings.Repeat("q", 48))
	const day = 24 * time.Hour
	x := func(n int) string { return strings.Repeat("x", n) }
	type m = client.Message
	type h = map[string]string
	conn, err := d.Conn(t.Context())
	check(t, err)
	defer conn.Close()
	for i, pair := range [][2]m{ // each message is valid on the left, and just not valid on the right
		{{Key: x(128)}, {Key: x(129)}},
		{{Key: x(125) + "."}, {Key: x(126) + "."}},
		{{Key: "é"}, {Key: "\xff"}},
		{{ID: x(256)}, {ID: x(257)}},
		{{ID: "a b"}, {ID: "a\nb"}},
		{{Kind: x(128)}, {Kind: x(129)}},
		{{Lock: x(256)}, {Lock: x(257)}},
		{{ContentType: x(1024)}, {ContentType: x(1025)}},
		{{Lock: "l", LockLimit: 1e6}, {Lock: "l", LockLimit: 1e6 + 1}},
		{{Lock: "l", LockLimit: 1}, {Lock: "l", LockLimit: -1}},
		{{Lock: "l"}, {LockLimit: 1}},
		{{Cost: 1e9}, {Cost: 1e9 + 1}},
		{{Cost: client.ZeroCost}, {Cost: -1}},
		{{Weight: "1000"}, {Weight: "1001"}},
		{{Weight: "0.001"}, {Weight: "0"}},
		{{Compress: "GZIP"}, {Compress: "zstd"}},
		{{Dedup: "None"}, {Dedup: "always"}},
		{{Dedup: client.DedupUnfinished, ID: "u"}, {Dedup: client.DedupUnfinished}},
		{{Replace: "false"}, {Replace: "true"}},
		{{Replace: "5m", ID: "r"}, {Replace: "soon", ID: "r"}},
		{{Delay: -time.Hour}, {Delay: time.Hour, At: time.Now()}},
		{{Delay: 3654 * day}, {Delay: 3654*day + 1}},
		{{At: time.Now().Add(3653 * day)}, {At: time.Now().Add(3655 * day)}},
		{{TTL: 3654 * day}, {TTL: 3654*day + 1}},
		{{TTL: time.Hour}, {TTL: -1}},
		{{TTL: time.Hour + 1, Delay: time.Hour}, {TTL: time.Hour, Delay: time.Hour}},
		{{Timeout: 365 * day}, {Timeout: 365*day + 1}},
		{{Timeout: 1}, {Timeout: -1}},
		{{Headers: manyHeaders(64)}, {Headers: manyHeaders(65)}},
		{{Headers: withTrace(manyHeaders(64))}, {Headers: withTrace(manyHeaders(65))}},
		{{Headers: h{"a": x(8191)}}, {Headers: h{"a": x(8192)}}},
		{{Headers: h{"tracestate": x(1024)}}, {Headers: h{"tracestate": x(1025)}}},
		{{Headers: h{"a-b": ""}}, {Headers: h{"a b": ""}}},
		{{Headers: h{"natsy": "1"}}, {Headers: h{"Nats-Msg-Id": "1"}}},
		{{Headers: h{"fairlead": "1"}}, {Headers: h{"fairlead-key": "1"}}},
		{{Headers: h{"content": "1"}}, {Headers: h{"Content-Type": "text/plain"}}},
		{{Headers: h{"encoding": "1"}}, {Headers: h{"Content-Encoding": "gzip"}}},
		{{ID: "x", Headers: h{api.OnceHeader: x(128)}}, {ID: "x", Headers: h{api.OnceHeader: x(129)}}},
		{{ID: "x", Headers: h{api.OnceHeader: "1"}}, {ID: "x", Replace: "true", Headers: h{"X-Fairlead-Once": "1"}}},
	} {
		for side, message := range pair {
			message.Data = []byte("{}")
			_, agentErr := a.Publish(t.Context(), "mail", message)
			err := d.box(nil).Publish(t.Context(), conn, outbox.NewJob("mail", message))
			if invalid := side == 1; (err != nil) != invalid || (agentErr != nil) != invalid {
				t.Errorf("pair %d, side %d: the outbox says %v, and the agent says %v", i, side, err, agentErr)
			}
		}
	}
	d.commit(outbox.NewJob(strings.Repeat("q", 48), m{Data: []byte("{}")}))
	for _, job := range []outbox.Job{
		outbox.NewJob(strings.Repeat("q", 49), m{Data: []byte("{}")}),
		outbox.NewJob("mail", m{Data: []byte("{}"), Headers: h{"a": "1", "A": "2"}}), // a batch refuses this, but a single publish does not
	} {
		if d.box(nil).Publish(t.Context(), conn, job) == nil {
			t.Errorf("%+v was accepted", job)
		}
	}
	d.relayOnce(a.Client)
	expect.Equal(t, "rows that the relay could not publish", d.stats().Rows, 0)
}

func TestPublishRefusesWhatJSONBRefusesAndSparesTheTransaction(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, outbox.Postgres)
	tx, accepted := d.begin(), int64(0)
	for _, payload := range []string{
		`null`, `"text"`, ` {"a": 1, "a": 2} `, `{`, ``, "\"\xff\"", "\"\x00\"", `NaN`,
		`"\u0000"`, `{"\u0000": 1}`, `"\\u0000"`, `"\\\u0000"`, `"\u0001"`, `"\""`, `"\ufffd"`,
		`"\ud83d\ude00"`, `"\uD83D\uDE00"`, `"\ud83d"`, `"\ude00"`, `"\ud83d\n"`, `"\ud83d\ud83d"`, `"\ude00\ud83d"`,
		`1e131071`, `1e131072`, `[true,-10E+131070]`, `[false,-10E+131071]`, `"1e131072"`, `["\"",1e131072]`, `1e99999999999999999999`,
		`1e-16383`, `1e-16384`, `0.1e-16382`, `0.1e-16383`, strings.Repeat("9", 131072), strings.Repeat("9", 131073),
		strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000), strings.Repeat(`{"a":`, 10_000) + "1" + strings.Repeat("}", 10_000),
		strings.Repeat("[", 100_000) + strings.Repeat("]", 100_000),
	} {
		_, databaseErr := d.Exec("select $1::text::jsonb is null", payload)
		err := d.box(nil).Publish(t.Context(), tx, outbox.NewJob("mail", client.Message{Data: []byte(payload)}))
		if (err == nil) != (databaseErr == nil) {
			t.Errorf("%.40q: the outbox says %v, and PostgreSQL says %v", payload, err, databaseErr)
		}
		if err == nil {
			accepted++
		}
	}
	check(t, tx.Commit())
	expect.Equal(t, "rows", d.stats().Rows, accepted)
}

func TestAPoolIsRefused(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		err := d.box(nil).Publish(t.Context(), d.DB, new(ledger).next(2, "mail", "acme")...)
		expect.Equal(t, "whether the error asks for the transaction", strings.Contains(fmt.Sprint(err), "pass the transaction"), true)
		expect.Equal(t, "rows", d.stats().Rows, 0)
	})
}
