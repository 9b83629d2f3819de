package cmdtest

import (
	"os"
	"strconv"
	"syscall"
	"testing"
	"unsafe"
)

// TerminalWith returns a terminal on which a text has been typed.
func TerminalWith(t *testing.T, typed string) *os.File {
	t.Helper()
	keyboard, tty := Terminal(t)
	if _, err := keyboard.WriteString(typed); err != nil {
		t.Fatal(err)
	}
	return tty
}

// Terminal returns the user's and the program's end of a pseudo-terminal.
func Terminal(t *testing.T) (keyboard, tty *os.File) {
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

// Echoes reports whether a terminal shows what is typed.
func Echoes(t *testing.T, tty *os.File) bool {
	t.Helper()
	var modes syscall.Termios
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, tty.Fd(), syscall.TCGETS, uintptr(unsafe.Pointer(&modes))); errno != 0 {
		t.Fatal(errno)
	}
	return modes.Lflag&syscall.ECHO != 0
}
