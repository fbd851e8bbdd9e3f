package command

import (
	"bytes"
	"os"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

func TestTheBallastTakesNoMemoryOnPagesThatWereUsedBefore(t *testing.T) {
	runtime.KeepAlive(bytes.Repeat([]byte{1}, 2*ballast))
	runtime.GC()
	b, pages := newBallast(), make([]byte, ballast/os.Getpagesize())
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&b[0])), ballast, uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	// The kernel may give each end of the ballast a huge page that it shares with a neighbour.
	if resident := bytes.Count(pages, []byte{1}); resident > len(pages)/2 {
		t.Errorf("%d of the ballast's %d pages are resident", resident, len(pages))
	}
}
