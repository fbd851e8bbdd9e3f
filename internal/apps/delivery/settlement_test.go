package delivery

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
)

func TestRead(t *testing.T) {
	for _, c := range []struct {
		s    api.Settlement
		want string // in the message; "" is accepted
	}{
		{api.Settlement{Token: "t", Result: "ack"}, ""},
		{api.Settlement{Token: "t", Result: "nack"}, ""},
		{api.Settlement{Token: "t", Result: "nack", Delay: "0s", Reason: "boom"}, ""},
		{api.Settlement{Token: "t", Result: "nack", Delay: "72h"}, ""},
		{api.Settlement{Token: "t", Result: "reject", Reason: "bad"}, ""},
		{api.Settlement{Token: "t", Result: "extend"}, ""},
		{api.Settlement{Token: "t", Result: "extend", Lease: "24h"}, ""},
		{api.Settlement{Result: "ack"}, "the token field is missing"},
		{api.Settlement{Token: "t"}, "is not valid: use ack, nack, reject, snooze or extend"},
		{api.Settlement{Token: "t", Result: "ACK"}, "is not valid: use ack, nack, reject, snooze or extend"},
		{api.Settlement{Token: "t", Result: "nack", Delay: "5"}, "such as 5s"},
		{api.Settlement{Token: "t", Result: "nack", Delay: "-1s"}, "between 0s"},
		{api.Settlement{Token: "t", Result: "nack", Delay: "87697h"}, "and ten years"},
		{api.Settlement{Token: "t", Result: "ack", Delay: "5s"}, `the delay field is allowed only if the result is "nack"`},
		{api.Settlement{Token: "t", Result: "nack", Lease: "5s"}, `the lease field is allowed only if the result is "extend"`},
		{api.Settlement{Token: "t", Result: "extend", Lease: "1ms"}, "between 10ms"},
		{api.Settlement{Token: "t", Result: "extend", Lease: "25h"}, "and 24h"},
		{api.Settlement{Token: "t", Result: "snooze", Delay: "30s", Scope: "key", Cost: new(int64(0))}, ""},
		{api.Settlement{Token: "t", Result: "snooze"}, "the delay field is missing"},
		{api.Settlement{Token: "t", Result: "snooze", Delay: "1s", Scope: "world"}, `scope "world"`},
		{api.Settlement{Token: "t", Result: "nack", Scope: "key"}, `the scope field is allowed only if the result is "snooze"`},
		{api.Settlement{Token: "t", Result: "ack", Cost: new(int64(-1))}, "cost -1"},
		{api.Settlement{Token: "t", Result: "ack", Cost: new(int64(api.MaxCost + 1))}, "to 1000000000"},
		{api.Settlement{Token: "t", Result: "extend", Cost: new(int64(1))}, `the cost field is not allowed if the result is "extend"`},
		{api.Settlement{Token: "t", Result: "ack", Output: `{"a":1}`, Progress: "null"}, ""},
		{api.Settlement{Token: "t", Result: "ack", Output: "{"}, "the output field is not JSON"},
		{api.Settlement{Token: "t", Result: "nack", Output: "1"}, `the output field is allowed only if the result is "ack"`},
		{api.Settlement{Token: "t", Result: "extend", Progress: api.JSON(strings.Repeat("1", 1025))}, "the progress field has 1025 bytes"},
	} {
		_, err := Read([]api.Settlement{{Token: "x", Result: "ack"}, c.s})
		if c.want == "" {
			if err != nil {
				t.Errorf("%+v: %v", c.s, err)
			}
			continue
		}
		var e *api.Error
		if !errors.As(err, &e) || e.Code != api.CodeBadRequest || !strings.Contains(e.Message, c.want) || !strings.Contains(e.Message, "settlement 1") {
			t.Errorf("%+v: %v, want bad_request with %q", c.s, err, c.want)
		}
	}
}

func TestLongReasonsAreCutAtACharacter(t *testing.T) {
	s, err := parseSettlement(&api.Settlement{Token: "t", Result: "nack", Reason: "x" + strings.Repeat("é", 3000)})
	if err != nil || len(s.reason) > MaxReason || len(s.reason) < MaxReason-4 || !utf8.ValidString(s.reason) {
		t.Errorf("%d bytes, valid %v, %v", len(s.reason), utf8.ValidString(s.reason), err)
	}
}
