package main

import (
	"bufio"
	"io"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// R2438: the terminal is raw, so it sends the shell no signal.
func TestCtrlCAtAHiddenPromptStopsAScript(t *testing.T) {
	keyboard, tty := cmdtest.Terminal(t)
	cmd, _ := cmdtest.Command(t, nil)
	underShell(t, cmd, `"$0" login `+newSilentRelay(t).url+`; exit 7`)
	cmd.Stdin, cmd.Stderr = tty, tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	fixture.NoError(t, cmd.Start())
	_, err := bufio.NewReader(keyboard).ReadString(')') // the end of the prompt
	fixture.NoError(t, err)
	_, err = io.WriteString(keyboard, "\x03")
	fixture.NoError(t, err)
	wantEnd(t, cmd, "signal: interrupt")
}
