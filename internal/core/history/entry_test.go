package history

import (
	"encoding/base64"
	"encoding/binary"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestAnEntrysSizeCountsAllItsTexts(t *testing.T) {
	empty := Entry{Attempts: []api.JobAttempt{{}}}
	full := Entry{ID: "1", Lock: "22", Output: []byte("4444"), Attempts: []api.JobAttempt{{Error: "88888888"}}}
	expect.Equal(t, "the difference", full.Size()-empty.Size(), 15)
}

func TestAJobLosesItsOutputOnlyIfShorterErrorsDoNotSuffice(t *testing.T) {
	job := api.Job{Output: []byte("1"), Attempts: []api.JobAttempt{{Error: strings.Repeat("x", 9000)}}}
	want := string(appendJob(nil, new(Shortened(job))))
	expect.Equal(t, "the second entry of a batch", string(appendFitted([]byte("first"), &Entry{Job: job}, len(want))), "first"+want)
}

func TestTextThatIsNoUTF8BecomesValidJSON(t *testing.T) {
	expect.Equal(t, "the text is valid", utf8.Valid(appendText(nil, "", "\xff")), true)
}

func TestAnOlderEntryFillsOnlyWhatIsMissing(t *testing.T) {
	at := time.Unix(1, 0)
	for name, c := range map[string]struct{ job, older, want api.Job }{
		"a repeated ack": {
			api.Job{State: api.JobDone}, api.Job{State: api.JobDone, ID: "x", Attempt: 2, EnqueuedAt: at},
			api.Job{State: api.JobDone, ID: "x", Attempt: 2, EnqueuedAt: at},
		},
		"an entry about an attempt": {api.Job{ID: "x"}, api.Job{State: api.JobRunning, Attempt: 2, EnqueuedAt: at}, api.Job{ID: "x"}},
		"an ack after an unconfirmed failure": {
			api.Job{State: api.JobDone, Attempt: 1}, api.Job{Attempts: []api.JobAttempt{{}, {Attempt: 1, Error: "failed", EndedAt: at}}},
			api.Job{State: api.JobDone, Attempt: 1, Attempts: []api.JobAttempt{{Attempt: 1}}},
		},
	} {
		Merge(&c.job, &c.older)
		expect.Equal(t, name, c.job, c.want)
	}
}

func TestASummaryWithAnUnknownStateIsDamaged(t *testing.T) {
	for _, kind := range []int64{-2, int64(2 * len(stateCodes))} {
		var header []byte
		for _, number := range []int64{version, 1, 1, kind} {
			header = binary.AppendVarint(header, number)
		}
		_, err := ParseContents(base64.RawStdEncoding.EncodeToString(header))
		expect.Equal(t, "the error", err, ErrDamaged)
	}
}

func TestOnlyEntriesAboutAttemptsAreMerged(t *testing.T) {
	var u Usage
	for _, e := range []usedEntry{{1, nobody, 10}, {2, nobody, 20}, {3, nobody + 1, 40}} {
		u.append(e)
	}
	expect.Equal(t, "the entries", u.entries, []usedEntry{{2, nobody, 30}, {3, nobody + 1, 40}})
}

func TestADeposedLeaderAddsOnlyEndsThatAreUnknown(t *testing.T) {
	var c Catalog
	c.Add(1, Contents{Term: 2, Summaries: []Summary{{Seq: 1, End: api.JobDone}}})
	c.Add(2, Contents{Term: 1, Summaries: []Summary{{Seq: 1, End: api.JobDone}, {Seq: 2, End: api.JobDone}}})
	expect.Equal(t, "the ends", [][]uint64{c.Ends(1), c.Ends(2)}, [][]uint64{{Position(1, 0)}, {Position(2, 1)}})
	expect.Equal(t, "an unknown end is listed", c.IsListed(End{Seq: 3}), false)
}

func TestUsageKeepsTheFirstStoredBatchAndNeedsNoLimitOfBytes(t *testing.T) {
	u := Usage{entries: []usedEntry{{pos: Position(2, 0)}}}
	u.DropBelow(2)
	expect.Equal(t, "the entries", len(u.entries), 1)
	expect.Near(t, "the part", part(api.Amount{Count: 1, Bytes: 9}, api.Amount{Count: 4}), 0.25)
}

func TestAHeaderThatEndsEarlyIsDamaged(t *testing.T) {
	_, err := ParseContents(base64.RawStdEncoding.EncodeToString(binary.AppendVarint(nil, version)))
	expect.Equal(t, "the error", err, ErrDamaged)
}
