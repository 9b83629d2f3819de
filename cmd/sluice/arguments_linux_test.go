package main

import (
	"io"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// The script for zsh reads standard output, and leaves standard error on the terminal.
//
// R2580
func TestCompletionLeavesTheTerminalAlone(t *testing.T) {
	keyboard, tty := cmdtest.Terminal(t)
	var stdout strings.Builder
	env := cmdtest.Env()
	env.Stdout, env.Stderr = &stdout, tty
	code := sluice.RunIn(t.Context(), env, "tail", "--", completionFlag)
	_, err := io.WriteString(tty, "$")
	fixture.NoError(t, err)
	first := make([]byte, 1)
	_, err = keyboard.Read(first)
	fixture.NoError(t, err)
	if code != cmdline.ExitUsage || string(first) != "$" || !strings.Contains(stdout.String(), "--session:") {
		t.Errorf("exit %d, the terminal starts with %q, suggestions: %q", code, first, &stdout)
	}
}
