package aepcmd

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"github.com/sluice-relay/sluice/internal/test/cmdtest"
)

// terminalWith returns a terminal on which a text has been typed.
func terminalWith(t *testing.T, typed string) *os.File {
	t.Helper()
	keyboard, tty := newTerminal(t)
	if _, err := keyboard.WriteString(typed); err != nil {
		t.Fatal(err)
	}
	return tty
}

// newTerminal returns the user's and the program's end of a pseudo-terminal.
func newTerminal(t *testing.T) (keyboard, tty *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no pseudo-terminal: %v", err)
	}
	t.Cleanup(func() { _ = keyboard.Close() })
	var n int32 // 0 unlocks the terminal; then it receives its number
	for _, request := range []uintptr{syscall.TIOCSPTLCK, syscall.TIOCGPTN} {
		if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, keyboard.Fd(), request, uintptr(unsafe.Pointer(&n))); errno != 0 {
			t.Fatal(errno)
		}
	}
	tty, err = os.OpenFile("/dev/pts/"+strconv.Itoa(int(n)), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no pseudo-terminal: %v", err)
	}
	t.Cleanup(func() { _ = tty.Close() })
	return keyboard, tty
}

// On a terminal emit says that it waits, and one Ctrl-D ends the input.
func TestEmitExplainsTypedInput(t *testing.T) {
	tty := terminalWith(t, cmdtest.Event+"\n\x04")
	o := sluice.Run(t, tty, []string{"SLUICE_URL=http://" + cmdtest.Serve(t).Addr}, "emit")
	if !strings.HasPrefix(o.Stderr, "sluice emit: waiting for typed input; finish with Ctrl-D") || !strings.Contains(o.Stderr, "1 events in") {
		t.Errorf("%+v", o)
	}
}
