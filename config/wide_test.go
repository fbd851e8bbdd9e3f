package config

import (
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func TestAFileMayBeUTF16(t *testing.T) {
	const text = oneQueue + "fair_share: {weights: {Zoë: 2}}\r\n"
	want, _, _ := Parse("f", []byte(text), nil)
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		parse := func(text string) (*Config, error) {
			wide, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().Bytes([]byte(text))
			if err != nil {
				t.Fatal(err)
			}
			c, _, err := Parse("f", wide, nil)
			return c, err
		}
		if got, err := parse(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v", got, err)
		}
		// Load cuts a file off after the limit, and half of that is a valid file again.
		if _, err := parse(text + strings.Repeat("#", maxFileSize/2)); err == nil || !strings.Contains(err.Error(), "larger than the limit of 1MiB") {
			t.Errorf("a file that is too big: %v", err)
		}
	}
}
