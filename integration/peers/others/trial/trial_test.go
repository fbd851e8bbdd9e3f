package trial

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestEachCallerWaitsForItsConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		err := Call(strings.NewReader("a 0 0 x\nb 1 0 x\na 2 0 x\n\n"), &out, 2, func(string) error {
			time.Sleep(time.Millisecond)
			return nil
		})
		got := slices.Sorted(strings.Lines(out.String()))
		if want := []string{"0 946684800001000\n", "1 946684800001000\n", "2 946684800002000\n", "ready\n"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("the output is %q with the error %v, want %q", got, err, want)
		}
	})
}
