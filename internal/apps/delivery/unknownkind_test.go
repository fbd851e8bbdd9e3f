package delivery

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func TestWhichReasonsReportAnUnknownKind(t *testing.T) {
	for _, c := range []struct {
		kind, reason string
		want         bool
	}{
		{"sms", `client: no handler for the kind "sms"`, true},
		{"sms", "KeyError\n" + `no handler for the kind "sms"`, false},
		{"", "no handler for jobs without a kind", false},
		{"shop.sms", "NotRegistered: the worker w@h has no task 'shop.sms'", true},
		{"shop.sms", "NotRegistered: 'shop.mail'", false},
		{"shop.sms", "InvalidTask: The task shop.sms cannot be imported: no such name", true},
		{"shop.sms", "InvalidTask: The task shop.mail cannot be imported: no such name", false},
		{"SmsJob", "NameError: uninitialized constant SmsJob\n  inflector.rb:1", true},
		{"Shop::SmsJob", "NameError: uninitialized constant Shop", true},
		{"SmsJob", "NameError: uninitialized constant SmsJob::Gateway", false},
		{"SmsJob", "NameError: uninitialized constant Sms", false},
		{"SmsJob", "ActiveJob::UnknownJobClassError: Failed to instantiate job, class `SmsJob` doesn't exist", true},
	} {
		if got := reportsUnknownKind(c.reason, c.kind); got != c.want {
			t.Errorf("%q for the kind %q: %v", c.reason, c.kind, got)
		}
	}
}

func TestACauseMustSuitItsResult(t *testing.T) {
	for _, s := range []api.Settlement{
		{Result: api.Nack, Cause: "bug"},
		{Result: api.Extend, Cause: api.CauseError},
		{Result: api.Snooze, Delay: "1s", Cause: api.CauseError},
		{Result: api.Ack, Cause: api.CauseUnknownKind},
		{Result: api.Snooze, Delay: "1s", Scope: api.ScopeKey, Cause: api.CauseInvalidPayload},
	} {
		s.Token = "t"
		if _, err := Read([]api.Settlement{s}); err == nil || !strings.Contains(err.Error(), `the cause "`+string(s.Cause)) {
			t.Errorf("%+v: %v", s, err)
		}
	}
}
