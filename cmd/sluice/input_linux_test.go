package main

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// On a terminal emit says that it waits, and one Ctrl-D ends the input.
func TestEmitExplainsTypedInput(t *testing.T) {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no pseudo-terminal: %v", err)
	}
	defer keyboard.Close()
	n, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	tty, err := os.OpenFile("/dev/pts/"+strconv.Itoa(n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no pseudo-terminal: %v", err)
	}
	defer tty.Close()
	if _, err := keyboard.WriteString(exampleEvent + "\n\x04"); err != nil {
		t.Fatal(err)
	}
	o := runClient(t, tty, []string{"SLUICE_URL=http://" + startProcess(t, "").addr}, (*app).emitCommand, "emit")
	if !strings.HasPrefix(o.stderr, "sluice emit: waiting for typed input; finish with Ctrl-D") || !strings.Contains(o.stderr, "1 events in") {
		t.Errorf("%+v", o)
	}
}
