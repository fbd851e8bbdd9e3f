package client_test

import (
	"errors"
	"math/big"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
)

type opaque struct{ amount int }

type marshalsItself struct{ amount int }

func (m *marshalsItself) MarshalText() ([]byte, error) {
	return big.NewInt(int64(m.amount)).MarshalText()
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
	} {
		if _, err := job.Publish(t.Context(), c.payload, client.Message{}); !errors.Is(err, client.ErrInvalidPayload) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("publishing %#v: %v", c.payload, err)
		}
	}
	if _, err := client.DefineJob[opaque, struct{}]("default", "pay").Message(opaque{7}, client.Message{}); !errors.Is(err, client.ErrInvalidPayload) {
		t.Errorf("making a message for the outbox: %v", err)
	}
	if waiting, _ := agent.Waiting(); waiting != 0 {
		t.Errorf("%d jobs were published", waiting)
	}
	if _, err := client.Signal(t.Context(), "default", client.JobRef{Seq: 1}, "price", opaque{7}); err == nil || !strings.Contains(err.Error(), "client_test.opaque") {
		t.Errorf("sending it as a signal: %v", err)
	}
}

func TestAStructThatJSONCanWriteIsPublished(t *testing.T) {
	fakeForDefinitions(t)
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
	for _, c := range []struct {
		payload any
		want    string
	}{
		{struct{}{}, `{}`}, {marker{}, `{}`}, {map[string]struct{}{"a": {}}, `{"a":{}}`}, {locked, `{"Name":"a","Unset":{}}`},
		{&marshalsItself{7}, `"7"`}, {big.NewInt(7), `7`}, {time.Unix(0, 0).UTC(), `"1970-01-01T00:00:00Z"`},
	} {
		if m, err := client.DefineJob[any, struct{}]("default", "pay").Message(c.payload, client.Message{}); err != nil || string(m.Data) != c.want {
			t.Errorf("%T: got %s, want %s (%v)", c.payload, m.Data, c.want, err)
		}
	}
}
