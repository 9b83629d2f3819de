package aepcmd

import (
	"encoding/json"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

// onTerminal returns what a command prints on a terminal.
func onTerminal(t *testing.T, variables []string, args ...string) string {
	t.Helper()
	display, tty := cmdtest.Terminal(t)
	env := cmdtest.Env(variables...)
	env.Stdout = tty
	code := make(chan int, 1)
	go func() {
		code <- sluice.RunIn(cmdtest.Context(t), env, args...)
		_ = tty.Close()
	}()
	shown, _ := io.ReadAll(display) // a closed terminal ends with EIO
	if c := <-code; c != cmdline.ExitOK {
		t.Errorf("%q: exit %d", args, c)
	}
	return string(shown)
}

// Covers R1555.
func TestJSONDoesNotControlATerminal(t *testing.T) {
	const hidden = "\u009b\u202e\x7f"
	const event = `{"aep":"0.1","id":"q","seq":0,"type":"attention.requested","session":"s","time":"2026-01-01T00:00:00Z",` +
		`"source":"aep://a","agent":"a","subject":"` + hidden + `","data":{"kind":"input","prompt":"é` + hidden + `"}}`
	data := t.TempDir()
	p := cmdtest.Serve(t, "SLUICE_HISTORY=16MiB", "SLUICE_DATA="+data)
	p.Post(t, event)
	env := []string{"SLUICE_URL=http://" + p.Addr}
	for _, args := range [][]string{{"tail", "--no-follow", "--json"}, {"timeline", "s", "--json"}, {"history", "export", "--data", data}} {
		piped, shown := sluice.Run(t, nil, env, args...).Stdout, onTerminal(t, env, args...)
		if !strings.Contains(piped, hidden) || args[0] != "timeline" && piped != event+"\n" {
			t.Errorf("%q to a pipe: %q", args, piped)
		}
		var want, got any
		_ = json.Unmarshal([]byte(piped), &want)
		err := json.Unmarshal([]byte(shown), &got)
		if err != nil || !reflect.DeepEqual(got, want) || strings.ContainsAny(shown, hidden) {
			t.Errorf("%q on a terminal: %q, %v", args, shown, err)
		}
	}
	if shown := onTerminal(t, env, "sessions", "--json"); !strings.Contains(shown, `é\u009b\u202e\u007f`) {
		t.Errorf("sessions on a terminal: %q", shown)
	}
}
