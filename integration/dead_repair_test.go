package integration

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/longtest"
	"github.com/fairlead/fairlead/internal/scaletest"
)

const repairQueue = "queues: [{name: q}]\ncapsules: [{name: q, queues: [q], concurrency: 10000}]\n"

// rejectMany makes n dead letters. describe returns the tenant, the kind and the error of each.
func (a *agent) rejectMany(n int, describe func(i int) (key, kind, why string)) {
	a.t.Helper()
	for first := 0; first < n; first += 500 {
		size := min(500, n-first)
		var lines strings.Builder
		for i := first; i < first+size; i++ {
			key, kind, _ := describe(i)
			line := map[string]string{"data": "x", "key": key}
			if kind != "" {
				line["kind"] = kind
			}
			_ = json.NewEncoder(&lines).Encode(line)
		}
		a.batchText("q", []byte(lines.String()))
		var rejects []api.Settlement
		for i, d := range a.app("q").hold(size) {
			_, _, why := describe(first + i)
			rejects = append(rejects, api.Settlement{Token: d.Token, Result: api.Reject, Reason: why})
		}
		for _, result := range a.settle(rejects...) {
			equal(a.t, "a reject", result.Status, api.StatusOK)
		}
	}
}

// rejectOne makes a dead letter, and returns when it died.
func (a *agent) rejectOne(key, kind, why string) string {
	a.t.Helper()
	before := len(a.dead("q"))
	a.rejectMany(1, func(int) (string, string, string) { return key, kind, why })
	return a.awaitDead("q", before+1)[before].DiedAt.Format(time.RFC3339Nano)
}

func (a *agent) deadSummary(filters ...string) (summary api.DeadSummary) {
	a.t.Helper()
	if err := json.Unmarshal([]byte(a.must(append([]string{"dead", "summary", "q", "-o", "json"}, filters...)...)), &summary); err != nil {
		a.t.Fatal(err)
	}
	return summary
}

// deadKeys returns the tenants of the dead letters that dead list shows.
func (a *agent) deadKeys(filters ...string) (keys string) {
	a.t.Helper()
	var list api.DeadList
	if err := json.Unmarshal([]byte(a.must(append([]string{"dead", "list", "q", "-o", "json"}, filters...)...)), &list); err != nil {
		a.t.Fatal(err)
	}
	for _, d := range list.Dead {
		keys += d.Key
	}
	return keys
}

func TestDeadLettersAreSelectedByTimeErrorAndGroup(t *testing.T) {
	slow(t)
	t.Parallel()
	a := startAgent(t, settings{nats: startNATS(t).url, yaml: repairQueue})
	first := a.rejectOne("a", "mail", "timeout\n  at send")
	second := a.rejectOne("b", "mail", "timeout after 5 s")
	third := a.rejectOne("c", "mail", "timeout\n  at connect")
	a.rejectOne("d", "", "timeout")
	a.rejectOne("e", "pdf", "100% \x1b[31mfull & \"closed\"")

	summary := a.deadSummary()
	g := summary.Groups[0]
	equal(t, "the summary", fmt.Sprint(summary.Matched, summary.GroupsTotal), "5 4")
	equal(t, "the largest group", fmt.Sprintln(g.Kind, g.Error, g.Count, g.Tenants, g.FirstAt.Format(time.RFC3339Nano), g.LastAt.Format(time.RFC3339Nano)),
		fmt.Sprintln("mail timeout 2 2", first, third))
	table := a.must("dead", "summary", "q")
	wantText(t, table, "2 (a, c)")
	equal(t, "the table has an escape character", strings.Contains(table, "\x1b"), false)
	wantText(t, a.must("dead", "summary", "q", "--max", "1"), "and 3 dead letters in 3 more groups")
	for _, c := range [][]string{
		{"abcde", "--since", "1h"}, {"", "--until", "1h"}, {"bc", "--since", second, "--until", third}, {"abcd", "--error", "timeout"},
		{"", "--error", "Timeout"}, {"c", "--error", "at connect"}, {"e", "--error", "% \x1b[31mfull &"}, {"ac", "--group", g.ID},
		{"d", "--group", summary.Groups[2].ID}, {"b", "--error", "timeout", "--key", "b"},
	} {
		equal(t, fmt.Sprintf("the list with %q", c[1:]), a.deadKeys(c[1:]...), c[0])
		equal(t, fmt.Sprintf("the summary with %q", c[1:]), a.deadSummary(c[1:]...).Matched, uint64(len(c[0])))
	}

	wantText(t, a.must("dead", "retry", "q", "--group", g.ID, "--since", second), `"retried":1,`)
	equal(t, "the retried job", a.runNext(api.Settlement{Result: api.Ack}).Key, "c")
	wantText(t, a.must("dead", "purge", "q", "--error", "timeout", "--until", second), `{"purged":2}`)
	equal(t, "what is left", a.deadKeys(), "de")
}

func TestARetryThatContinuesKeepsToItsTimeLimit(t *testing.T) {
	slow(t)
	t.Parallel()
	a := startAgent(t, settings{nats: startNATS(t).url, yaml: repairQueue})
	a.rejectOne("a", "", "down")
	until := a.rejectOne("b", "", "down")
	a.rejectOne("c", "", "down")
	var first, second api.DeadRetried
	a.operate("POST", "/v1/queues/q/dead/retry", fmt.Sprintf(`{"all":true,"max":1,"until":%q}`, until), &first)
	a.operate("POST", "/v1/queues/q/dead/retry", fmt.Sprintf(`{"all":true,"from":%d,"until":%d}`, first.Next, first.Until), &second)
	equal(t, "retried by each call", fmt.Sprint(first.Retried, second.Retried), "1 1")
	equal(t, "what is left", a.deadKeys(), "c")
}

func TestErrorsThatDifferInNumbersAreOneGroup(t *testing.T) {
	t.Parallel()
	a := startAgent(t, settings{nats: startNATS(t).url, yaml: repairQueue})
	for i, why := range []string{"endpoint 17 not found", "endpoint 18 not found\n  at send", "endpoint 19 not found", "endpoint 17 not found in cache", "HTTP 404", "HTTP 503"} {
		a.rejectOne(string(rune('a'+i)), "hook", why)
	}
	summary := a.deadSummary()
	g := summary.Groups[0]
	equal(t, "the groups", fmt.Sprintf("%d|%d|%s|%s", summary.GroupsTotal, g.Count, g.Error, g.Pattern), "4|3|endpoint 17 not found|endpoint <*> not found")
	wantText(t, a.must("dead", "summary", "q"), "endpoint <*> not found")

	ofOlderAgent := fmt.Sprintf("%.8x", sha256.Sum256([]byte("endpoint 17 not found\nhook")))
	wantText(t, a.must("dead", "purge", "q", "--group", ofOlderAgent), `{"purged":1}`)
	wantText(t, a.must("dead", "retry", "q", "--group", g.ID), `"retried":2,`)
	equal(t, "what is left", strings.ReplaceAll(a.deadKeys(), " ", ""), "def")
}

func TestFilteredRepairsSpanPages(t *testing.T) {
	slow(t)
	t.Parallel()
	a := startAgent(t, settings{nats: startNATS(t).url, yaml: repairQueue})
	a.rejectMany(1800, func(i int) (string, string, string) {
		return fmt.Sprint(i % 7), "", []string{"gone", "gone", "down"}[i%3]
	})
	eventually(t, "all are dead", patience, func() bool { return a.queue("q").Dead == 1800 })
	until := a.deadSummary("--error", "down").Groups[0].LastAt.Format(time.RFC3339Nano)
	a.rejectMany(1, func(int) (string, string, string) { return "late", "", "down" })
	eventually(t, "the late one is dead", patience, func() bool { return a.queue("q").Dead == 1801 })
	wantText(t, a.must("dead", "purge", "q", "--error", "gone"), `{"purged":1200}`)
	wantText(t, a.must("dead", "retry", "q", "--error", "down", "--until", until), `"retried":600,`)
	equal(t, "what is left", a.deadKeys(), "late")
}

func TestABadFilterChangesNoDeadLetter(t *testing.T) {
	slow(t)
	t.Parallel()
	a := startAgent(t, settings{nats: startNATS(t).url, yaml: repairQueue})
	a.rejectOne("a", "", "down")
	const known = "max_attempts, rejected, evicted"
	refused := func(method, path, body, says string) {
		t.Helper()
		if e := a.operate(method, "/v1/queues/q/dead"+path, body, new(any)); e == nil || e.Code != api.CodeBadRequest || !strings.Contains(e.Message, says) {
			t.Errorf("%s %s %s: %v, want a bad request with %q", method, path, body, e, says)
		}
	}
	for _, c := range [][3]string{
		{"reason", "down", known}, {"error", "", "empty"}, {"since", "", "such as 2h"}, {"until", "soon", "such as 2h"},
		{"since", "10:00:00", "date and zone"}, {"until", "0001-01-01T00:00:00Z", "zero time"}, {"group", "", "summary"}, {"group", "down", "summary"},
	} {
		query := "?" + c[0] + "=" + url.QueryEscape(c[1])
		refused("GET", query, "", c[2])
		refused("GET", "/summary"+query, "", c[2])
		refused("POST", "/purge"+query, "", c[2])
		refused("POST", "/retry", fmt.Sprintf(`{"all":true,%q:%q}`, c[0], c[1]), c[2])
		for _, verb := range []string{"retry", "purge"} {
			if _, _, code := command(t, a, "dead", verb, "q", "--"+c[0], c[1]); code == 0 {
				t.Errorf("dead %s --%s %q succeeds", verb, c[0], c[1])
			}
		}
	}
	refused("POST", "/purge?reason=", "", known)
	refused("POST", "/purge?since=1h&until=2h", "", `is after the "until" time`)
	refused("POST", "/retry", `{"all":true,"until":1700000000}`, "Unix time")
	refused("POST", "/retry", `{"all":true,"until":true}`, "until")
	refused("POST", "/retry", `{"seqs":[1],"error":"down"}`, "remove")
	for _, args := range [][]string{{"--id", ""}, {"--reason", ""}, {"17", "--error", "down"}} {
		_, _, code := command(t, a, append([]string{"dead", "purge", "q"}, args...)...)
		equal(t, fmt.Sprintf("the exit code of dead purge %q", args), code, 2)
	}
	_, stderr, _ := command(t, a, "dead", "retry", "q", "--reason", "some error text")
	wantText(t, stderr, known)
	if _, err := a.operator().PurgeDeadMatching(t.Context(), "q", api.DeadQuery{Max: 10}); err == nil {
		t.Error("the client purges without a filter")
	}
	equal(t, "what is left", a.deadKeys(), "a")
}

func TestOlderAgentsNeverIgnoreADeadLetterFilter(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	for _, commit := range []string{beforeJournal, journalV1, withJobTable, withErasures} { // later releases have the filters
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			a := startAgent(t, settings{nats: startNATS(t).url, yaml: repairQueue, binary: releasedAgent(t, commit)})
			a.publish("q", "x")
			a.runNext(api.Settlement{Result: api.Reject, Reason: "down"})
			a.awaitDead("q", 1)
			refused := func(args ...string) {
				_, stderr, code := command(t, a, append([]string{"dead"}, args...)...)
				equal(t, fmt.Sprintf("the exit code of %q", args), code, 1)
				wantText(t, stderr, "the agent runs an older version")
			}
			refused("summary", "q")
			for _, filter := range [][2]string{{"--error", "other"}, {"--since", "0s"}, {"--until", "1h"}, {"--group", "0123456789abcdef"}} {
				for _, verb := range []string{"list", "retry", "purge"} {
					refused(verb, "q", filter[0], filter[1])
				}
			}
			refused("purge", "q", "--kind", "other")
			refused("purge", "q", "--reason", "evicted")
			refused("purge", "q", "--id", "other")
			wantText(t, a.must("dead", "purge", "q"), `{"purged":1}`)
		})
	}
}

// Half of the errors quote an id, so each of them is a group of its own. All have a traceback of nearly the longest length that is kept.
func TestASummaryOfManyDeadLetters(t *testing.T) {
	benchmarkOnly(t)
	letters := scaletest.Size(100_000)
	server := startNATS(t)
	s := settings{nats: server.url, yaml: repairQueue}
	writer := startAgent(t, s)
	traceback := strings.Repeat("\n  File \"/app/billing/invoices.py\", line 170, in render_invoice", 60)
	writer.rejectMany(letters, func(i int) (string, string, string) {
		line := "LookupError: no order " + strings.Map(func(digit rune) rune { return digit - '0' + 'g' }, fmt.Sprint(i)) // a number would be ignored
		if i%2 == 0 {
			line = "TimeoutError: the database does not answer"
		}
		return fmt.Sprint("tenant-", i%10_000), "billing.invoice", line + traceback
	})
	eventually(t, "all are dead", patience, func() bool { return writer.queue("q").Dead == uint64(letters) })
	a := startAgent(t, s)
	agentBefore, serverBefore := cpu(t, a.process), cpu(t, server.process)
	began := time.Now()
	summary := a.deadSummary()
	took, memory := time.Since(began), highWaterMiB(a)
	t.Logf("processor time: %v in the agent, %v in NATS", cpu(t, a.process)-agentBefore, cpu(t, server.process)-serverBefore)
	scaletest.Report(t, "%.1f s and %d MiB", took.Seconds(), memory)
	equal(t, "dead letters, groups and the largest", fmt.Sprint(summary.Matched, summary.GroupsTotal, summary.Groups[0].Count), fmt.Sprint(letters, letters/2+1, letters/2))
	equal(t, "it stays under 5 s and 200 MiB", took < 5*time.Second && memory < 200, true)
}
