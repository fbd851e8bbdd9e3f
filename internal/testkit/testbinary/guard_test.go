package testbinary

import (
	"os"
	"os/exec"
	"testing"
	"time"
)

func TestAGuardKillsChildrenAndGrandchildren(t *testing.T) {
	t.Parallel()
	g, err := StartGuard(0, os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	var out Output
	cmd := g.adopt(exec.Command("sh", "-c", "(echo started; sleep 60; echo survived) & wait"))
	cmd.Stdout = &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(time.Minute); out.String() == ""; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the grandchild does not run")
		}
	}
	_ = g.pipe.Close()
	if err := cmd.Wait(); err == nil || out.String() != "started\n" {
		t.Errorf("the child ended with %v, and the grandchild printed %q", err, out.String())
	}
}
