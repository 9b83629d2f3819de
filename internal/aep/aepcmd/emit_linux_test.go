package aepcmd

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

// On a terminal emit says that it waits, and one Ctrl-D ends the input.
func TestEmitExplainsTypedInput(t *testing.T) {
	tty := cmdtest.TerminalWith(t, cmdtest.Event+"\n\x04")
	o := sluice.Run(t, tty, []string{"SLUICE_URL=http://" + cmdtest.Serve(t).Addr}, "emit")
	if !strings.HasPrefix(o.Stderr, "sluice emit: waiting for typed input; finish with Ctrl-D") || !strings.Contains(o.Stderr, "1 events in") {
		t.Errorf("%+v", o)
	}
}
