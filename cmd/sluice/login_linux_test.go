package main

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// R1535
func TestLoginReadsTheWholePaste(t *testing.T) {
	invitation := invitingRelay(t)
	text := invitation.Encode()
	f := func(name string, code int, answers ...string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			keyboard, tty := cmdtest.Terminal(t)
			login, _ := cmdtest.Command(t, []string{"TERM=xterm"}, "login", invitation.URL)
			login.Stdin, login.Stdout, login.Stderr = tty, tty, tty
			fixture.NoError(t, login.Start())
			screen := bufio.NewReader(keyboard)
			var shown string
			await := func(ends ...string) {
				for start := len(shown); !strings.Contains(shown[start:], ends[0]) && !strings.Contains(shown[start:], ends[len(ends)-1]); {
					c, err := screen.ReadByte()
					fixture.NoError(t, err)
					shown += string(c)
				}
			}
			press := func(keys string) {
				_, err := io.WriteString(keyboard, keys)
				fixture.NoError(t, err)
			}
			for _, answer := range answers {
				await("(not shown):", "give up:")
				press(answer)
			}
			_ = login.Wait() // the code tells
			press("the next command\r")
			left, err := bufio.NewReader(tty).ReadString('\n')
			fixture.NoError(t, err)
			if got := login.ProcessState.ExitCode(); got != code || left != "the next command\n" || !cmdtest.Echoes(t, tty) {
				t.Fatalf("exit code %d, want %d; the shell gets %q", got, code, left)
			}
			await("the next command")
			if strings.Contains(shown, text[20:40]) || !strings.Contains(shown, "\x1b[?2004l") {
				t.Errorf("the screen has the invitation, or pastes stay marked: %q", shown)
			}
		})
	}
	f("blank line", 0, "\r"+text+"\r")
	f("code fence", 0, "```\r"+text+"\r```")
	f("mail", 0, "Hello,\r\r> "+text[:60]+"\r> "+text[60:]+"\r\r"+strings.Repeat("Regards ", 1000)+"\rBob\r")
	f("marked", 0, "\x1b[200~"+text[:60]+"\x1b[201~\r", "\x1b[200~"+text[60:]+"\rBob\x1b[201~")
	f("Enter first", 0, "\r", text+"\r")
	f("corrected", 0, text[:60]+"\rwrong\x15x\x7f"+text[60:]+"\r")
	f("no invitation", cmdline.ExitUsage, "one\rtwo\r", "\r")
	f("end of input", cmdline.ExitUsage, "\x04")
	f("interrupted", diedOfSignal, "\x1b[200~\x03"+text+"\r")
}
