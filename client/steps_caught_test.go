package client_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

const (
	always         = 1000 // failures of a step that never succeeds
	skippedWarning = "without calling a step"
)

var errDeclined = errors.New("declined")

type response struct{ status int }

// cardError is what the steps of a shop fail with.
type cardError struct{ response response }

func (e *cardError) Error() string        { return "the card is declined" }
func (e *cardError) Unwrap() error        { return errDeclined }
func (e *cardError) Is(target error) bool { return target == fs.ErrPermission }

// declineTests are the ways in which a handler can recognise a decline.
var declineTests = map[string]func(error) bool{
	"errors.Is":    func(err error) bool { return errors.Is(err, errDeclined) },
	"an Is method": func(err error) bool { return errors.Is(err, fs.ErrPermission) },
	"errors.As":    func(err error) bool { _, ok := errors.AsType[*cardError](err); return ok },
	"an assertion": func(err error) bool { _, ok := err.(*cardError); return ok }, //nolint:errorlint // handlers do this
	"an inner field": func(err error) bool {
		e, ok := errors.AsType[*cardError](err)
		return ok && e.response.status == 402
	},
}

// shop has the steps of one job, and records their effects.
type shop struct {
	ctx      context.Context
	m        *client.Message
	failures map[string]int // how often each effect still fails
	effects  []string
	inside   bool // charge catches the error inside its step
}

func (s *shop) act(effect string) error {
	if s.failures[effect] > 0 {
		s.failures[effect]--
		return &cardError{response{402}}
	}
	s.effects = append(s.effects, effect)
	return nil
}

func (s *shop) step(name string) error {
	_, err := client.Step(s.ctx, s.m, name, func(context.Context) (bool, error) { return true, s.act(name) })
	return err
}

func (s *shop) sleep(name string) error { return client.Sleep(s.ctx, s.m, name, time.Hour) }

// charge reports whether the step has charged the card. It catches the errors that match caught.
func (s *shop) charge(name string, caught func(error) bool) (bool, error) {
	paid, err := client.Step(s.ctx, s.m, name, func(context.Context) (bool, error) {
		err := s.act("card")
		if s.inside && err != nil && caught(err) {
			return false, nil
		}
		return true, err
	})
	if err != nil && caught(err) {
		return false, nil
	}
	return paid, err
}

func (s *shop) chargeOrInvoice(caught func(error) bool) error {
	if paid, err := s.charge("card", caught); paid || err != nil {
		return err
	}
	return s.step("invoice")
}

func anyFailure(err error) bool { return !errors.Is(err, client.ErrPaused) }

// runShop runs a job to its end, which must be done. Its wait for a transfer times out. It returns the effects and the log.
func runShop(t *testing.T, s *shop, program func(*shop) error) (effects, log string) {
	t.Helper()
	a := agentWithJob(t)
	c, ctx := connect(t, a)
	var logged bytes.Buffer
	work := func() {
		handler := func(ctx context.Context, m *client.Message) error { s.ctx, s.m = ctx, m; return program(s) }
		if err := c.Work(ctx, "default", 1, handler, client.Limit(1), client.Logger(slog.New(slog.NewTextHandler(&logged, nil)))); err != nil {
			t.Fatal(err)
		}
	}
	for range 20 {
		work()
		switch last := a.Settled()[len(a.Settled())-1]; {
		case last.Result == api.Ack:
			return strings.Join(s.effects, " "), logged.String()
		case last.Pause == api.PauseSignal:
			if err := a.TimeOut("default", s.m.Seq, "transfer"); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Fatalf("the job does not end: %+v", a.Settled())
	return "", ""
}

// After a pause or a failure, further steps return an error too. So these programs can pass all their calls to cmp.Or.
func TestAnErrorMustBeCaughtInsideItsStep(t *testing.T) {
	for name, c := range map[string]struct {
		program                  func(*shop) error
		cardFails, shipFails     int
		inside, outside, skipped string
	}{
		"a sleep": {func(s *shop) error {
			return cmp.Or(s.chargeOrInvoice(anyFailure), s.sleep("nap"), s.step("ship"))
		}, 1, 0, "invoice ship", "invoice card ship", "invoice"},
		"a wait": {func(s *shop) error {
			paid, err := s.charge("card", anyFailure)
			if !paid && err == nil {
				_, _, err = client.WaitFor[bool](s.ctx, s.m, "transfer", time.Hour)
			}
			return cmp.Or(err, s.step("ship"))
		}, 1, 0, "ship", "card ship", ""},
		"a later failure": {func(s *shop) error {
			return cmp.Or(s.chargeOrInvoice(anyFailure), s.step("ship"))
		}, 1, 2, "invoice ship", "invoice card ship", "invoice"},
		"a crash": {func(s *shop) error {
			if err := s.chargeOrInvoice(anyFailure); err != nil {
				return err
			}
			if s.m.Attempt == 1 {
				panic("the run is cut off")
			}
			return s.step("ship")
		}, 1, 0, "invoice ship", "invoice card ship", "invoice"},
		"its own retries": {func(s *shop) error {
			for try := 0; ; try++ {
				if paid, err := s.charge(fmt.Sprint("try-", try), anyFailure); paid || err != nil {
					return cmp.Or(err, s.sleep("nap"))
				}
				if err := s.sleep(fmt.Sprint("backoff-", try)); err != nil {
					return err
				}
			}
		}, 2, 0, "card", "card card", "backoff-0"},
		"only a decline": {func(s *shop) error {
			return cmp.Or(s.chargeOrInvoice(declineTests["errors.Is"]), s.sleep("nap"), s.step("ship"))
		}, 1, 0, "invoice ship", "invoice card ship", "invoice"},
	} {
		t.Run(name, func(t *testing.T) {
			effects, log := runShop(t, &shop{failures: map[string]int{"card": c.cardFails, "ship": c.shipFails}, inside: true}, c.program)
			if effects != c.inside || strings.Contains(log, skippedWarning) {
				t.Errorf("caught inside: the effects are %q, want %q, and the log is %s", effects, c.inside, log)
			}
			effects, log = runShop(t, &shop{failures: map[string]int{"card": c.cardFails, "ship": c.shipFails}}, c.program)
			_, warning, warned := strings.Cut(log, skippedWarning)
			if effects != c.outside || warned != (c.skipped != "") || warned && !(strings.Contains(warning, "seq=1 ") && strings.Contains(warning, "step="+c.skipped)) {
				t.Errorf("caught outside: the effects are %q, want %q and a warning of %q, but the log is %s", effects, c.outside, c.skipped, log)
			}
		})
	}
}

func TestAStepThatHasFailedRunsAgain(t *testing.T) {
	pages := func(giveUp func(error) error) func(*shop) error {
		return func(s *shop) error {
			_, _ = s.step("page-0"), s.step("page-1")
			_, err := client.Step(s.ctx, s.m, "index", func(context.Context) (bool, error) {
				if !slices.Contains(s.effects, "page-0") {
					return false, errors.New("a page is missing")
				}
				return true, s.act("index")
			})
			if err != nil {
				return giveUp(err)
			}
			return nil
		}
	}
	for name, c := range map[string]struct {
		program  func(*shop) error
		failures map[string]int
		want     string
	}{
		"the fallback fails": {func(s *shop) error { return s.chargeOrInvoice(anyFailure) }, map[string]int{"card": 2, "invoice": always}, "card"},
		"it is reported": {func(s *shop) error {
			if err := s.step("card"); err != nil {
				return cmp.Or(s.step("report"), err)
			}
			return nil
		}, map[string]int{"card": 1}, "report card"},
		"a later step fails":   {pages(func(err error) error { return err }), map[string]int{"page-0": 2}, "page-1 page-0 index"},
		"a later step snoozes": {pages(func(err error) error { return client.Snooze(time.Second, err) }), map[string]int{"page-0": 2}, "page-1 page-0 index"},
	} {
		if effects, _ := runShop(t, &shop{failures: c.failures}, c.program); effects != c.want {
			t.Errorf("%s: the effects are %q, want %q", name, effects, c.want)
		}
	}
}

func TestEveryRunGetsTheErrorOfAStepAsItIs(t *testing.T) {
	for way, isDecline := range declineTests {
		for want, program := range map[string]func(*shop) error{
			"invoice mail-0 mail-1 mail-2 mail-3 mail-4 mail-5 ship": func(s *shop) error {
				err := s.chargeOrInvoice(isDecline)
				for i := 0; i < 6 && err == nil; i++ {
					err = cmp.Or(s.sleep(fmt.Sprint("nap-", i)), s.step(fmt.Sprint("mail-", i)))
				}
				return cmp.Or(err, s.step("ship"))
			},
			"invoice ship": func(s *shop) error {
				if err := s.step("card"); !isDecline(err) {
					return client.Reject(errors.Join(err, s.act("mark"), s.step("refund")))
				}
				return cmp.Or(s.step("invoice"), s.sleep("nap"), s.step("ship"))
			},
			"log invoice": func(s *shop) error {
				failure := s.step("card")
				if err := cmp.Or(s.step("log"), s.sleep("nap")); err != nil {
					return err
				}
				if isDecline(failure) {
					return s.step("invoice")
				}
				return s.step("refund")
			},
		} {
			if effects, log := runShop(t, &shop{failures: map[string]int{"card": always}}, program); effects != want || strings.Contains(log, "level=WARN") {
				t.Errorf("with %s, the effects are %q, want %q, and the log is %s", way, effects, want, log)
			}
		}
	}
}

func TestWarningsOfSkippedStepsAreLimited(t *testing.T) {
	for want, nameOf := range map[int]func(*client.Message) string{
		1:  func(*client.Message) string { return "invoice" },
		10: func(m *client.Message) string { return fmt.Sprint("invoice-", m.Seq) },
	} {
		a := agentWithJob(t)
		for range 14 {
			a.Put(0, "acme", "x")
		}
		c, ctx := connect(t, a)
		var log bytes.Buffer
		var ran stepLog
		err := c.Work(ctx, "default", 1, func(ctx context.Context, m *client.Message) error {
			if m.Snoozes == 0 {
				return client.Snooze(0, ran.step(ctx, m, nameOf(m)))
			}
			return ran.step(ctx, m, "card")
		}, client.Limit(30), client.Logger(slog.New(slog.NewTextHandler(&log, nil))))
		if got := strings.Count(log.String(), skippedWarning); err != nil || got != want {
			t.Errorf("got %d warnings, want %d (%v)", got, want, err)
		}
	}
}
