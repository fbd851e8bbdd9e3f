package client_test

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"math/big"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

type opaque struct{ amount int }

type marshalsItself struct{ amount int }

func (m *marshalsItself) MarshalText() ([]byte, error) {
	return big.NewInt(int64(m.amount)).MarshalText()
}

type marshalsTo struct{ amount int64 }

func (m marshalsTo) MarshalJSONTo(e *jsontext.Encoder) error {
	return e.WriteToken(jsontext.Int(m.amount))
}

type appendsText struct{ amount int64 }

func (a appendsText) AppendText(b []byte) ([]byte, error) {
	return strconv.AppendInt(b, a.amount, 10), nil
}

// opaqueMessage is a protobuf message whose data is not exported.
type opaqueMessage struct {
	emptypb.Empty
	amount int
}

func TestAStructWithoutExportedFieldsIsRefused(t *testing.T) {
	agent := fakeForDefinitions(t)
	type wrapper struct{ opaque }
	job := client.DefineJob[any, struct{}]("default", "pay")
	for _, c := range []struct {
		payload any
		says    string
	}{
		{opaque{7}, "client_test.opaque"},
		{&opaque{}, "client_test.opaque"},
		{wrapper{opaque{7}}, "client_test.wrapper"},
		{struct{ Price []opaque }{[]opaque{{7}}}, "Price.0: the type client_test.opaque"},
		{map[string]any{"price": opaque{7}}, "price: the type client_test.opaque"},
		{map[string]any{"price": *big.NewInt(7)}, "price: the type big.Int"}, // JSON does not call the methods of its pointer
		{&opaqueMessage{amount: 7}, "client_test.opaqueMessage"},
	} {
		if _, err := job.Publish(t.Context(), c.payload, client.Message{}); !errors.Is(err, client.ErrInvalidPayload) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("publishing %#v: %v", c.payload, err)
		}
		if _, err := client.Signal(t.Context(), "default", client.JobRef{Seq: 1}, "price", c.payload); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("sending %#v as a signal: %v", c.payload, err)
		}
	}
	if _, err := client.DefineJob[opaque, struct{}]("default", "pay").Message(opaque{7}, client.Message{}); !errors.Is(err, client.ErrInvalidPayload) {
		t.Errorf("making a message for the outbox: %v", err)
	}
	if waiting, _ := agent.Waiting(); waiting != 0 {
		t.Errorf("%d jobs were published", waiting)
	}
}

func TestAStructThatJSONCanWriteIsPublished(t *testing.T) {
	fakeForDefinitions(t).Put(0, "", "x")
	used := &emptypb.Empty{}
	used.ProtoReflect() // it fills an unexported field
	type marker struct{ _ struct{} }
	type guarded struct {
		sync.Mutex
		opaque
		Name  string
		Unset opaque
	}
	locked := &guarded{opaque: opaque{7}, Name: "a"}
	locked.Lock()
	defer locked.Unlock()
	for i, c := range []struct {
		payload any
		want    string
	}{
		{struct{}{}, `{}`}, {marker{}, `{}`}, {map[string]struct{}{"a": {}}, `{"a":{}}`}, {locked, `{"Name":"a","Unset":{}}`},
		{&marshalsItself{7}, `"7"`}, {big.NewInt(7), `7`}, {time.Unix(0, 0).UTC(), `"1970-01-01T00:00:00Z"`},
		{marshalsTo{7}, `7`}, {[]appendsText{{7}}, `["7"]`}, {&emptypb.Empty{}, `{}`}, {[]any{used}, `[{}]`},
	} {
		if m, err := client.DefineJob[any, struct{}]("default", "pay").Message(c.payload, client.Message{}); err != nil || string(m.Data) != c.want {
			t.Errorf("%T: got %s, want %s (%v)", c.payload, m.Data, c.want, err)
		}
		if _, err := client.Signal(t.Context(), "default", client.JobRef{Seq: 1}, strconv.Itoa(i), c.payload); err != nil {
			t.Errorf("%T as a signal: %v", c.payload, err)
		}
	}
}

// stepOf returns a handler whose step returns value, and counts its calls.
func stepOf[T any](value T, calls *int) client.Handler {
	return func(ctx context.Context, m *client.Message) error {
		_, _ = client.Step(ctx, m, "price", func(context.Context) (T, error) { *calls++; return value, nil })
		return nil
	}
}

func TestAStepsTypeIsCheckedBeforeItsFunctionRuns(t *testing.T) {
	var calls int
	for _, handler := range []client.Handler{
		stepOf(opaque{7}, &calls), stepOf(&opaque{7}, &calls), stepOf([]opaque{{7}}, &calls), stepOf(map[string]*opaque{"a": {7}}, &calls),
	} {
		got := runDeliveries(t, agentWithJob(t), 1, handler)[0]
		if calls != 0 || got.Result != api.Nack || !strings.Contains(got.Reason, `step "price"`) || !strings.Contains(got.Reason, "client_test.opaque") {
			t.Errorf("after %d calls, the settlement is %+v", calls, got)
		}
	}
}

func TestAStepRunsUnlessItsTypeShowsALoss(t *testing.T) {
	type tree []tree
	type answer struct {
		Text     string
		Metadata opaque
	}
	var calls int
	for i, handler := range []client.Handler{
		stepOf(struct{}{}, &calls), stepOf(map[string]struct{}{"a": {}}, &calls), stepOf(&emptypb.Empty{}, &calls), stepOf(time.Now(), &calls),
		stepOf(*big.NewInt(7), &calls), stepOf(tree{{}}, &calls), stepOf[any](opaque{7}, &calls), stepOf(answer{"a", opaque{7}}, &calls),
	} {
		if got := runDeliveries(t, agentWithJob(t), 1, handler)[0]; calls != i+1 || got.Result != api.Ack {
			t.Errorf("handler %d: after %d calls, the settlement is %+v", i, calls, got)
		}
	}
}

func TestAStoredStepIsReturnedWhateverItsType(t *testing.T) {
	var calls int
	expectResults(t, runDeliveries(t, agentWithJob(t), 2, func(ctx context.Context, m *client.Message) error {
		if m.Snoozes == 0 {
			return client.Snooze(0, stepOf(struct{}{}, &calls)(ctx, m)) // an older client has stored {}
		}
		return stepOf(opaque{7}, &calls)(ctx, m)
	}), api.Snooze, api.Ack)
}
