package client_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestATypedJobCanBeEncodedWithoutAnAgent(t *testing.T) {
	definition := client.DefineJob[string, struct{}]("mail", "greet")
	m, err := definition.Message("Ada", client.Message{Key: "a b"})
	expect.Equal(t, "the error of Message", err, nil)
	var lines bytes.Buffer
	expect.Equal(t, "the error of WriteBatchLine", m.WriteBatchLine(&lines), nil)
	if m.ID = "a\nb"; m.WriteBatchLine(&lines) == nil {
		t.Error("an id with a control character was accepted")
	}
	expect.Equal(t, "the lines", lines.String(), `{"content_type":"application/json","data_base64":"IkFkYSI=","headers":null,"key":"a b","kind":"greet"}`+"\n")
	if _, err := definition.Message("\xff\xfe\x00", client.Message{}); !errors.Is(err, client.ErrInvalidPayload) {
		t.Errorf("binary data in a string: got %v, want ErrInvalidPayload", err)
	}
}
