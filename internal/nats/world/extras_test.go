package world

import (
	"reflect"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// setSomething gives v a value other than its zero.
func setSomething(v reflect.Value) {
	switch {
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("1")
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	default:
		setSomething(v.Field(0))
	}
}

// checkEachField sends each field of T alone, except the local ones, and checks that it arrives.
func checkEachField[T any](t *testing.T, send func(T) T, local ...string) {
	t.Helper()
	for field := range reflect.TypeFor[T]().Fields() {
		var sent T
		value := reflect.ValueOf(&sent).Elem().FieldByIndex(field.Index)
		setSomething(value)
		got := reflect.ValueOf(send(sent)).FieldByIndex(field.Index)
		if arrived := reflect.DeepEqual(got.Interface(), value.Interface()); arrived == slices.Contains(local, field.Name) {
			t.Errorf("%T.%s: sent %v, received %v; the local fields are %v", sent, field.Name, value, got, local)
		}
	}
}

func sendRequest(t *testing.T, r *leader.Request) *leader.Request {
	t.Helper()
	parts, err := readPacket(appendRequest(nil, 1, r), readRequest)
	if err != nil {
		t.Fatal(err)
	}
	return parts[0].body
}

// A field that the encoding drops would fail only at an agent that does not lead.
func TestEachFieldArrivesAlone(t *testing.T) {
	checkEachField(t, func(s queue.Settlement) queue.Settlement {
		return sendRequest(t, &leader.Request{Settle: []queue.Settlement{{}, s}}).Settle[1]
	}, "Said", "Timed") // the first is the agent's own note, and the leader derives the second
	checkEachField(t, func(take leader.Take) leader.Take {
		return *sendRequest(t, &leader.Request{Take: &take}).Take
	}, "Park", "TopUp", "Standby") // the member copies them into fields of the request
	checkEachField(t, func(taken queue.Taken) queue.Taken {
		taken.Message = &queue.Message{Content: new(nats.Msg)}
		parts, err := readPacket(appendAnswer(nil, 1, &leader.Answer{Taken: []queue.Taken{taken}}, usual), readAnswer)
		if err != nil {
			t.Fatal(err)
		}
		return parts[0].body.Taken[0]
	}, "Message", "MaxAttempts", "TimeLimit") // TestPackets covers the message, and the member derives the limits from it
}

func TestAPlainAckHasNoExtras(t *testing.T) {
	ack := queue.Settlement{Seq: 7, Boot: "b", Take: 9, Result: queue.Ack}
	expect.Equal(t, "the JSON section", string(requestJSON(&leader.Request{Settle: []queue.Settlement{ack, ack}})), "{}")
}

func TestAPauseWithoutACostFromThePreviousRelease(t *testing.T) {
	r := leader.Request{Settle: make([]queue.Settlement, 1)}
	expect.Equal(t, "the error", readExtras([]byte(`{"x_settle":[{"row":0,"result":"snooze","cost":0,"pause":1,"no_cost":true,"progress":"Mw=="}]}`), &r), nil)
	expect.Equal(t, "the settlement", r.Settle[0], queue.Settlement{Result: queue.Snooze, Pause: 1, Progress: "3"})
}
