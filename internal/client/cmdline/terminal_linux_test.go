package cmdline_test

import (
	"os"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

func TestWhenOutputHasColour(t *testing.T) {
	_, tty := cmdtest.Terminal(t)
	file, err := os.Create(t.TempDir() + "/output")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	defer func(stdout *os.File) { os.Stdout = stdout }(os.Stdout)
	f := func(name string, out, stdout *os.File, noColor, term string, want bool) {
		t.Helper()
		t.Setenv("NO_COLOR", noColor)
		t.Setenv("TERM", term)
		os.Stdout = stdout
		if got := cmdline.Look(out, true).Color; got != want {
			t.Errorf("%s: colour is %t", name, got)
		}
	}
	f("a terminal", tty, tty, "", "xterm", true)
	f("no TERM, as on Windows", tty, tty, "", "", true)
	f("NO_COLOR with any value", tty, tty, "0", "xterm", false)
	f("a dumb terminal", tty, tty, "", "dumb", false)
	f("a file", file, tty, "", "xterm", false)
	f("standard output is redirected", tty, file, "", "xterm", false)
}
