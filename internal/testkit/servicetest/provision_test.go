package servicetest_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/servicetest"
)

func connect(t *testing.T, f *servicetest.Fixture) jetstream.JetStream {
	t.Helper()
	js, err := jetstream.New(f.NATS.Connect())
	servicetest.Must(t, err)
	return js
}

func settingsOf(t *testing.T, js jetstream.JetStream, name string) jetstream.StreamConfig {
	t.Helper()
	stream, err := js.Stream(t.Context(), name)
	servicetest.Must(t, err)
	return stream.CachedInfo().Config
}

func TestADefinitionWaitsForItsStreamsAndSaysWhy(t *testing.T) {
	servicetest.Run(t, "queues: [{name: q}]", func(t *testing.T, f *servicetest.Fixture) {
		js := connect(t, f)
		subjects := settingsOf(t, js, "FL_Q_q").Subjects
		servicetest.Must(t, js.DeleteStream(t.Context(), "FL_Q_q"))
		_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "OBSTACLE", Subjects: subjects})
		servicetest.Must(t, err)

		changed := *f.Queue
		changed.Retry.MaxAttempts++
		isApplied := func() bool {
			def, _ := f.Applied("q")
			return def.Hash() == changed.Hash()
		}
		f.Group.Reload([]config.Queue{changed})
		bubble.Until(t, time.Minute, "the status names the stream", func() bool { return strings.Contains(f.SetupProblem(), "FL_Q_q") })
		f.Want("applied without a stream", "false", isApplied())

		servicetest.Must(t, js.DeleteStream(t.Context(), "OBSTACLE"))
		bubble.Until(t, 6*time.Second, "a retry applies the definition", func() bool { return isApplied() && f.SetupProblem() == "" })
	})
}

func TestTheAuditRevertsSettingsThatDropData(t *testing.T) {
	servicetest.Run(t, "queues: [{name: q}]", func(t *testing.T, f *servicetest.Fixture) {
		js := connect(t, f)
		for _, name := range []string{"FL_Q_q", "KV_" + f.Settings().Coordination.Bucket} {
			settings := settingsOf(t, js, name)
			settings.MaxAge = 24 * time.Hour
			_, err := js.UpdateStream(t.Context(), settings)
			servicetest.Must(t, err)
			bubble.Until(t, 11*time.Second, name+" keeps old messages again", func() bool { return settingsOf(t, js, name).MaxAge == 0 })
		}
	})
}

func TestAMissingSourceIsReportedUntilItExists(t *testing.T) {
	servicetest.Run(t, "queues: [{name: q, sources: [{stream: ORDERS, subject: orders.>}]}]", func(t *testing.T, f *servicetest.Fixture) {
		bubble.Until(t, time.Minute, "the source is reported", func() bool {
			return slices.ContainsFunc(f.Reconciler.SourceProblems("q"), func(p string) bool { return strings.Contains(p, "ORDERS does not exist") })
		})
		_, err := connect(t, f).CreateStream(t.Context(), jetstream.StreamConfig{Name: "ORDERS", Subjects: []string{"orders.>"}})
		servicetest.Must(t, err)
		bubble.Until(t, 5*time.Minute, "the report ends", func() bool { return len(f.Reconciler.SourceProblems("q")) == 0 })
	})
}
