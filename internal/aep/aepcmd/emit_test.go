package aepcmd

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// What emit prints and returns: files and standard input, good and bad lines,
// with and without --strict and --ws.
func TestEmit(t *testing.T) {
	p := cmdtest.Serve(t, "AEP_TOKEN="+cmdtest.Secret)
	env := []string{"SLUICE_URL=http://" + p.Addr, "AEP_TOKEN=" + cmdtest.Secret}
	event := func(n uint64) string { return relaytest.Event{Session: "s", Seq: n}.JSON() + "\n" }
	good := cmdtest.File(t, "good.ndjson", event(0)+event(1)+"\n"+event(2))
	bad := cmdtest.File(t, "bad.ndjson", event(3)+"\n{\"aep\":1}\n"+event(4))
	empty := cmdtest.File(t, "empty.ndjson", "")
	missing := filepath.Join(t.TempDir(), "missing")

	f := func(name string, code int, stderr, stdin string, args ...string) {
		t.Helper()
		o := sluice.Run(t, strings.NewReader(stdin), env, append([]string{"emit"}, args...)...)
		if o.Code != code || o.Stdout != "" || !regexp.MustCompile(stderr).MatchString(o.Stderr) {
			t.Errorf("%s: exit %d, stdout %q, stderr %q, want %d, %s", name, o.Code, o.Stdout, o.Stderr, code, stderr)
		}
	}
	const rest = `, \d+\.\d\d s, \d+ events/s\n`
	f("a file", cmdline.ExitOK, `^sluice emit: 3 events in, 0 refused`+rest+`$`, "", good)
	f("files", cmdline.ExitRefused, `^.*/bad\.ndjson:3: invalid-event: id, .* are missing; .*aep is not .*\nsluice emit: 5 events in, 1 refused`+rest, "", good, bad)
	f("standard input", cmdline.ExitRefused, `^stdin:2: invalid-json: .*\nsluice emit: 1 events in, 1 refused`+rest, event(5)+"x\n")
	f("named standard input", cmdline.ExitOK, `4 events in`, event(6), good, "-")
	f("nothing", cmdline.ExitOK, `^sluice emit: 0 events in, 0 refused`+rest, "", empty)
	f("socket", cmdline.ExitRefused, `^.*/bad\.ndjson:3: invalid-event: .*\nsluice emit: 2 events in, 1 refused`+rest, "", "--ws", bad)
	f("strict", cmdline.ExitFailed, `(?s)/bad\.ndjson:3: .* 1 events in, 1 refused.*emit .*bad\.ndjson: stopped at a refused event, line 3`, "", "--strict", bad, good)
	f("missing", cmdline.ExitFailed, `(?s)3 events in.*\nsluice: emit: open .*/missing: no such file`, "", good, missing)
	odd := filepath.Join(t.TempDir(), "odd\x1b[2J\u202e")
	const oddShown = `odd\\x1b\[2J\\u202e`
	f("an odd name, missing", cmdline.ExitFailed, `\nsluice: emit: open .*/`+oddShown+`: no such file`, "", odd)
	if err := os.WriteFile(odd, []byte("x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f("an odd name", cmdline.ExitFailed, `(?s)^[^\n]*/`+oddShown+`:1: .*\nsluice: emit .*/`+oddShown+`: stopped at a refused event`, "", "--strict", odd)
	f("strict by socket", cmdline.ExitFailed, `(?s)/mixed\.ndjson:3: .* 2 events in, 1 refused.*stopped at a refused event, line 3`, "", "--ws", "--strict",
		cmdtest.File(t, "mixed.ndjson", event(7)+event(8)+"x\n"+event(9)))
	f("usage: batch", cmdline.ExitUsage, `at least 1`, "", "--batch", "0", good)
	f("usage: timeout", cmdline.ExitUsage, `not be negative`, "", "--timeout", "-1s", good)
	f("usage: accept", cmdline.ExitUsage, `--accept needs --ws`, "", "--accept", "control.cancel", good)
	f("usage: flag", cmdline.ExitUsage, `see sluice emit --help`, "", "--nonsense")
	env[1] = "AEP_TOKEN=wrong"
	f("token", cmdline.ExitFailed, `set AEP_TOKEN or --token-file`, "", good)
	f("token by socket", cmdline.ExitFailed, `set AEP_TOKEN or --token-file`, "", "--ws", good)
	env[0] = "SLUICE_URL=http://127.0.0.1:" + testrelay.FixedPort(t)
	f("nobody there", cmdline.ExitFailed, `(?s)no answer from the relay: .*trying again.*gave up after`, "", "--timeout", "50ms", good)
}

// The help tells what the reader of printed commands has to reckon with.
func TestEmitHelp(t *testing.T) {
	o := sluice.Run(t, nil, nil, "emit", "--help")
	if text := strings.Join(strings.Fields(o.Stdout), " "); !strings.Contains(text, "printed again with the same id") {
		t.Errorf("%q", o.Stdout)
	}
}

// R190: the help says what becomes of a file that is sent again.
func TestEmitRepeats(t *testing.T) {
	p := cmdtest.Serve(t)
	env := []string{"SLUICE_URL=http://" + p.Addr}
	for range 3 {
		if o := sluice.Run(t, strings.NewReader(cmdtest.Event), env, "emit"); o.Code != cmdline.ExitOK {
			t.Fatalf("%+v", o)
		}
	}
	stream := (&fixture.Relay{Addr: p.Addr}).Get(t, "/stream?cursor=start&live=0").Body
	if copies := strings.Count(string(stream), cmdtest.Event); copies != 3 {
		t.Errorf("a reader gets %d copies, want 3", copies)
	}
	if o := sluice.Run(t, nil, env, "tail", "--no-follow", "--json"); o.Stdout != cmdtest.Event+"\n" {
		t.Errorf("tail: %+v", o)
	}
	help := sluice.Run(t, nil, nil, "emit", "--help").Stdout
	if !strings.Contains(strings.Join(strings.Fields(help), " "), "may get an event twice") {
		t.Errorf("%q", help)
	}
}

// Only a --linger that is given reaches the publisher, which has its own default.
func TestEmitLinger(t *testing.T) {
	f := func(want time.Duration, args ...string) {
		t.Helper()
		a := new(app)
		cmd := a.emitCommand()
		cmd.Action = func(_ context.Context, cmd *cli.Command) error {
			o, err := a.emitOptions(cmd)
			if o.Linger != want {
				t.Errorf("%q: the linger is %s, want %s", args, o.Linger, want)
			}
			return err
		}
		fixture.NoError(t, cmd.Run(t.Context(), append([]string{"emit"}, args...)))
	}
	f(0)
	f(200*time.Millisecond, "--linger=200ms")
	f(time.Nanosecond, "--linger=0")
}

// R2435: the first signal ends the input. What was read is in, but that is no success.
func TestEmitSignal(t *testing.T) {
	p := cmdtest.Serve(t)
	r, w := io.Pipe()
	defer func() { _ = w.Close() }()
	done := make(chan cmdtest.Outcome, 1)
	go func() {
		done <- sluice.Run(t, r, []string{"SLUICE_URL=http://" + p.Addr}, "emit", "--linger", "1h")
	}()
	// The second write returns once the first was read; signals are caught
	// before the reading begins.
	for _, text := range []string{relaytest.Event{Session: "s"}.JSON() + "\n", "rest of a line", " that has no end"} {
		if _, err := io.WriteString(w, text); err != nil {
			t.Fatal(err)
		}
	}
	cmdtest.Raise(t, syscall.SIGINT)
	select {
	case o := <-done:
		if o.Code != cmdline.ExitInterrupted || !strings.Contains(o.Stderr, "1 events in") {
			t.Errorf("exit %d, %q", o.Code, o.Stderr)
		}
	case <-time.After(poll.Patience):
		t.Fatal("does not end")
	}
}

// With --ws a command that is accepted is printed for the agent, which
// acknowledges it on the input.
func TestEmitCommands(t *testing.T) {
	p := cmdtest.Serve(t, "AEP_TOKEN="+cmdtest.Secret)
	env := []string{"SLUICE_URL=http://" + p.Addr, "AEP_TOKEN=" + cmdtest.Secret}
	in, feedIn := io.Pipe()
	out, feedOut := io.Pipe()
	agent := cmdtest.Env(env...)
	agent.Stdin, agent.Stdout = in, feedOut
	root := sluice(agent)
	done := make(chan error, 1)
	go func() {
		done <- root.Run(cmdtest.Context(t), []string{
			"sluice", "emit", "--url", "http://" + p.Addr, "--ws", "--accept", "control.pause",
		})
	}()
	if _, err := io.WriteString(feedIn, relaytest.Event{Session: "s"}.JSON()+"\n"); err != nil {
		t.Fatal(err)
	}
	go func() { // the agent
		buf := make([]byte, 64<<10)
		n, err := out.Read(buf)
		command, parseErr := relaytest.ParseEnvelope(string(buf[:n]))
		if err != nil || parseErr != nil || !strings.HasSuffix(string(buf[:n]), "}\n") {
			t.Errorf("got %q, %v, %v", buf[:n], err, parseErr)
		}
		go func() { _, _ = io.Copy(io.Discard, out) }()
		_, _ = io.WriteString(feedIn, relaytest.Event{
			Type: "control.accepted", Session: "s", Seq: 1, Cause: command.IDString(),
		}.JSON()+"\n")
	}()
	var o cmdtest.Outcome
	poll.Until(t, "emit claims the session", func() bool {
		o = sluice.Run(t, nil, env, "control", "pause", "--session", "s")
		return !strings.Contains(o.Stderr, "no-route")
	})
	if o.Code != cmdline.ExitOK || o.Stdout != "accepted\n" {
		t.Fatalf("exit %d, %q, %q", o.Code, o.Stdout, o.Stderr)
	}
	_ = feedIn.Close()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
