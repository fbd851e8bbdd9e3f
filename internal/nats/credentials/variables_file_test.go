package credentials

import (
	"os"
	"testing"
)

func TestAFileWinsOverAVariableOfItsName(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("TOKEN", "variable")
	if err := os.WriteFile("env:TOKEN", []byte("file"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := readSecret("env:TOKEN"); got != "file" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
