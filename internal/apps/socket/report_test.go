package socket

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func TestAMalformedPartOfASettlementIsNamed(t *testing.T) {
	r := newRig(t)
	for _, c := range []struct{ path, body, named string }{
		{"/v1/settle", `[{"token":"t","result":"ack","output":{url}}]`, "output"},
		{"/v1/settle", `[{"token":"t","result":"ack","output":{"a":`, "output"},
		{"/v1/settle", `[{"token":"t","result":"ack","output":` + strings.Repeat("[", 20_000), "output"},
		{"/v1/settle", `[{"token":"t","result":"ack","output":"` + "\xff" + `"}]`, "output"},
		{"/v1/settle", `[{"token":"t","result":"extend","progress":NaN}]`, "progress"},
		{"/v1/settle", `[{"token":"t","result":"ack","cost":1.5}]`, "cost"},
		{"/v1/messages/t/ack?output=text", "", "output"},
		{"/v1/messages/t/nack?cost=-1", "", "cost"},
		{"/v1/messages/t/snooze?scope=key", "", "delay"},
	} {
		a := r.call("POST", c.path, c.body)
		wantError(t, a, 400, api.CodeBadRequest)
		if !strings.Contains(a.body, c.named) {
			t.Errorf("%s %.60s: the answer does not name %s: %s", c.path, c.body, c.named, a.body)
		}
	}
}

func TestACorrectedCostIsSpelledLikeADeclaredOne(t *testing.T) {
	for _, cost := range []string{`4100`, `4100.0`, `"4100"`} {
		list, err := decodeSettlements([]byte(`[{"token":"t","result":"ack","cost":` + cost + `}]`))
		if err != nil || *list[0].Cost != 4100 {
			t.Errorf("%s: %v, %v", cost, list, err)
		}
	}
}
