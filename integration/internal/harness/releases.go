package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// These are the commits of earlier releases, whose stored data must keep working.
const (
	BeforeJournal   = "65bc27f"
	JournalV1       = "e89be54"
	WithJobTable    = "7565c45"
	WithErasures    = "faf87287"
	WithEvents      = "355ce08d"
	WithSteps       = "85292a10"
	WithSignals     = "9e4a1be9"
	WithFollowUps   = "340faac2"
	WithSpareSlots  = "a62ddd4f"
	WithStepLogs    = "bc7e47d0"
	WithAdoption    = "af1dab0f"
	WithOutbox      = "ebf332f7"
	WithReruns      = "402e2d92"
	WithSharedSyncs = "157bbb66"
)

// PreviousRelease can share a queue with the code under test, and NewestRefusedRelease cannot.
const (
	PreviousRelease      = WithSharedSyncs
	NewestRefusedRelease = WithReruns
)

// These commits are no releases, but their stored data must keep working too. Each has introduced a format.
const (
	WithLeftJobs        = "5840dc46" // a stopping agent leaves its running jobs to the next one
	WithLeftHeaders     = "282bfa6f" // its note has the headers of those jobs
	WithReservedFences  = "dabdec43" // a lease's record has the fences that its holder may give out
	WithRestoredEnds    = "a11330e4" // the history has batches without a leader's term
	WithBareAcks        = "3594d8f6" // the journal marks acks that have no output
	WithKeptInputs      = "fe5b9404" // the history keeps payloads
	WithPausedSchedules = "c5f2b3a8" // a schedule can be paused
)

// JournalReleases lists the releases that have a journal. They are the commits in .ci/releases.
var JournalReleases = []string{
	JournalV1, WithJobTable, WithErasures, WithEvents, WithSteps, WithSignals, WithFollowUps, WithSpareSlots, WithStepLogs,
	WithAdoption, WithOutbox, WithReruns, WithSharedSyncs,
}

// ReleaseTree returns a folder with the source of an earlier commit and its agent, named fairlead.
// A checkout without that commit skips the test, except in CI. Most commits also skip it until a release: see [longtest.WithBuildOf].
func ReleaseTree(t *testing.T, commit string) string {
	t.Helper()
	longtest.WithBuildOf(t, commit)
	if err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		SkipUnlessCI(t, "commit "+commit+" is not in this checkout")
	}
	release := buildSlot.hold(t) // so that parallel tests do not build the same release twice
	defer release()
	build := exec.Command("../../.ci/release-tree", commit)
	build.Stderr = os.Stderr
	out, err := build.Output()
	if err != nil {
		t.Fatalf("building %s: %v", commit, err)
	}
	return strings.TrimSpace(string(out))
}

// ReleasedAgent returns the binary of an earlier commit.
func ReleasedAgent(t *testing.T, commit string) string {
	t.Helper()
	return filepath.Join(ReleaseTree(t, commit), "fairlead")
}
