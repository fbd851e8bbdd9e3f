//go:build long

package behaviour

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// rejectMany makes n dead letters. describe returns the tenant, the kind and the error of each.
func rejectMany(a *harness.Agent, n int, describe func(i int) (key, kind, why string)) {
	a.T.Helper()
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
		a.BatchText("q", []byte(lines.String()))
		var rejects []api.Settlement
		for i, d := range a.App("q").Hold(size) {
			_, _, why := describe(first + i)
			rejects = append(rejects, api.Settlement{Token: d.Token, Result: api.Reject, Reason: why})
		}
		for _, result := range a.Settle(rejects...) {
			harness.Equal(a.T, "a reject", result.Status, api.StatusOK)
		}
	}
}

// rejectOne makes a dead letter, and returns when it died.
func rejectOne(a *harness.Agent, key, kind, why string) string {
	a.T.Helper()
	before := len(a.Dead("q"))
	rejectMany(a, 1, func(int) (string, string, string) { return key, kind, why })
	return a.AwaitDead("q", before+1)[before].DiedAt.Format(time.RFC3339Nano)
}

func deadSummary(a *harness.Agent, filters ...string) (summary api.DeadSummary) {
	a.T.Helper()
	if err := json.Unmarshal([]byte(a.MustRun(append([]string{"dead", "summary", "q", "-o", "json"}, filters...)...)), &summary); err != nil {
		a.T.Fatal(err)
	}
	return summary
}

// deadKeys returns the tenants of the dead letters that dead list shows.
func deadKeys(a *harness.Agent, filters ...string) (keys string) {
	a.T.Helper()
	var list api.DeadList
	if err := json.Unmarshal([]byte(a.MustRun(append([]string{"dead", "list", "q", "-o", "json"}, filters...)...)), &list); err != nil {
		a.T.Fatal(err)
	}
	for _, d := range list.Dead {
		keys += d.Key
	}
	return keys
}

func TestDeadLettersAreSelectedByTimeErrorAndGroup(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: harness.RepairQueue})
	first := rejectOne(a, "a", "mail", "timeout\n  at send")
	second := rejectOne(a, "b", "mail", "timeout after 5 s")
	third := rejectOne(a, "c", "mail", "timeout\n  at connect")
	rejectOne(a, "d", "", "timeout")
	rejectOne(a, "e", "pdf", "100% \x1b[31mfull & \"closed\"")

	summary := deadSummary(a)
	g := summary.Groups[0]
	harness.Equal(t, "the summary", fmt.Sprint(summary.Matched, summary.GroupsTotal), "5 4")
	harness.Equal(t, "the largest group", fmt.Sprintln(g.Kind, g.Error, g.Count, g.Tenants, g.FirstAt.Format(time.RFC3339Nano), g.LastAt.Format(time.RFC3339Nano)),
		fmt.Sprintln("mail timeout 2 2", first, third))
	table := a.MustRun("dead", "summary", "q")
	harness.WantText(t, table, "2 (a, c)")
	harness.Equal(t, "the table has an escape character", strings.Contains(table, "\x1b"), false)
	harness.WantText(t, a.MustRun("dead", "summary", "q", "--max", "1"), "and 3 dead letters in 3 more groups")
	for _, c := range [][]string{
		{"abcde", "--since", "1h"}, {"", "--until", "1h"}, {"bc", "--since", second, "--until", third}, {"abcd", "--error", "timeout"},
		{"", "--error", "Timeout"}, {"c", "--error", "at connect"}, {"e", "--error", "% \x1b[31mfull &"}, {"ac", "--group", g.ID},
		{"d", "--group", summary.Groups[2].ID}, {"b", "--error", "timeout", "--key", "b"},
	} {
		harness.Equal(t, fmt.Sprintf("the list with %q", c[1:]), deadKeys(a, c[1:]...), c[0])
		harness.Equal(t, fmt.Sprintf("the summary with %q", c[1:]), deadSummary(a, c[1:]...).Matched, uint64(len(c[0])))
	}

	harness.WantText(t, a.MustRun("dead", "retry", "q", "--group", g.ID, "--since", second), `"retried":1,`)
	harness.Equal(t, "the retried job", a.RunNext(api.Settlement{Result: api.Ack}).Key, "c")
	harness.WantText(t, a.MustRun("dead", "purge", "q", "--error", "timeout", "--until", second), `{"purged":2}`)
	harness.Equal(t, "what is left", deadKeys(a), "de")
}

func TestARetryThatContinuesKeepsToItsTimeLimit(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: harness.RepairQueue})
	rejectOne(a, "a", "", "down")
	until := rejectOne(a, "b", "", "down")
	rejectOne(a, "c", "", "down")
	var first, second api.DeadRetried
	a.AdminCall("POST", "/v1/queues/q/dead/retry", fmt.Sprintf(`{"all":true,"max":1,"until":%q}`, until), &first)
	a.AdminCall("POST", "/v1/queues/q/dead/retry", fmt.Sprintf(`{"all":true,"from":%d,"until":%d}`, first.Next, first.Until), &second)
	harness.Equal(t, "retried by each call", fmt.Sprint(first.Retried, second.Retried), "1 1")
	harness.Equal(t, "what is left", deadKeys(a), "c")
}

func TestErrorsThatDifferInNumbersAreOneGroup(t *testing.T) {
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: harness.RepairQueue})
	for i, why := range []string{"endpoint 17 not found", "endpoint 18 not found\n  at send", "endpoint 19 not found", "endpoint 17 not found in cache", "HTTP 404", "HTTP 503"} {
		rejectOne(a, string(rune('a'+i)), "hook", why)
	}
	summary := deadSummary(a)
	g := summary.Groups[0]
	harness.Equal(t, "the groups", fmt.Sprintf("%d|%d|%s|%s", summary.GroupsTotal, g.Count, g.Error, g.Pattern), "4|3|endpoint 17 not found|endpoint <*> not found")
	harness.WantText(t, a.MustRun("dead", "summary", "q"), "endpoint <*> not found")

	harness.WantText(t, a.MustRun("dead", "retry", "q", "--group", g.ID), `"retried":3,`)
	harness.Equal(t, "what is left", strings.ReplaceAll(deadKeys(a), " ", ""), "def")
}

func TestFilteredRepairsSpanPages(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: harness.RepairQueue})
	rejectMany(a, 1800, func(i int) (string, string, string) {
		return fmt.Sprint(i % 7), "", []string{"gone", "gone", "down"}[i%3]
	})
	harness.Eventually(t, "all are dead", harness.Timeout, func() bool { return a.Queue("q").Dead == 1800 })
	until := deadSummary(a, "--error", "down").Groups[0].LastAt.Format(time.RFC3339Nano)
	rejectMany(a, 1, func(int) (string, string, string) { return "late", "", "down" })
	harness.Eventually(t, "the late one is dead", harness.Timeout, func() bool { return a.Queue("q").Dead == 1801 })
	harness.WantText(t, a.MustRun("dead", "purge", "q", "--error", "gone"), `{"purged":1200}`)
	harness.WantText(t, a.MustRun("dead", "retry", "q", "--error", "down", "--until", until), `"retried":600,`)
	harness.Equal(t, "what is left", deadKeys(a), "late")
}

func TestABadFilterChangesNoDeadLetter(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: harness.RepairQueue})
	rejectOne(a, "a", "", "down")
	const known = "max_attempts, rejected, evicted, revived"
	refused := func(method, path, body, says string) {
		t.Helper()
		if e := a.AdminCall(method, "/v1/queues/q/dead"+path, body, new(any)); e == nil || e.Code != api.CodeBadRequest || !strings.Contains(e.Message, says) {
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
			if _, _, code := harness.Command(t, a, "dead", verb, "q", "--"+c[0], c[1]); code == 0 {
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
		_, _, code := harness.Command(t, a, append([]string{"dead", "purge", "q"}, args...)...)
		harness.Equal(t, fmt.Sprintf("the exit code of dead purge %q", args), code, 2)
	}
	_, stderr, _ := harness.Command(t, a, "dead", "retry", "q", "--reason", "some error text")
	harness.WantText(t, stderr, known)
	if _, err := a.AdminClient().PurgeDeadMatching(t.Context(), "q", api.DeadQuery{Max: 10}); err == nil {
		t.Error("the client purges without a filter")
	}
	harness.Equal(t, "what is left", deadKeys(a), "a")
}

// Half of the errors quote an id, so each of them is a group of its own. All have a traceback of nearly the longest length that is kept.
func TestASummaryOfManyDeadLetters(t *testing.T) {
	harness.BenchmarkOnly(t)
	letters := scaletest.Size(100_000)
	server := harness.StartNATS(t)
	s := harness.Settings{NATS: server.URL, YAML: harness.RepairQueue}
	writer := harness.StartAgent(t, s)
	traceback := strings.Repeat("\n  File \"/app/billing/invoices.py\", line 170, in render_invoice", 60)
	rejectMany(writer, letters, func(i int) (string, string, string) {
		line := "LookupError: no order " + strings.Map(func(digit rune) rune { return digit - '0' + 'g' }, fmt.Sprint(i)) // a number would be ignored
		if i%2 == 0 {
			line = "TimeoutError: the database does not answer"
		}
		return fmt.Sprint("tenant-", i%10_000), "billing.invoice", line + traceback
	})
	harness.Eventually(t, "all are dead", harness.Timeout, func() bool { return writer.Queue("q").Dead == uint64(letters) })
	a := harness.StartAgent(t, s)
	agentBefore, serverBefore := harness.CPUTime(t, a.Process), harness.CPUTime(t, server.Process)
	began := time.Now()
	summary := deadSummary(a)
	took, memory := time.Since(began), harness.HighWaterMiB(a)
	t.Logf("processor time: %v in the agent, %v in NATS", harness.CPUTime(t, a.Process)-agentBefore, harness.CPUTime(t, server.Process)-serverBefore)
	scaletest.Report(t, "%.1f s and %d MiB", took.Seconds(), memory)
	harness.Equal(t, "dead letters, groups and the largest", fmt.Sprint(summary.Matched, summary.GroupsTotal, summary.Groups[0].Count), fmt.Sprint(letters, letters/2+1, letters/2))
	harness.Equal(t, "it stays under 5 s and 200 MiB", took < 5*time.Second && memory < 200, true)
}
