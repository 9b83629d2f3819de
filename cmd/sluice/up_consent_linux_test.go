package main

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const asksContent, asksSay = "tools' output to ", "Allow Say from "

// attend is start on a terminal that also shows the output, with a text typed.
func (l *laptop) attend(typed, line string) *running {
	l.t.Helper()
	keyboard, tty := cmdtest.Terminal(l.t)
	_, err := keyboard.WriteString(typed)
	fixture.NoError(l.t, err)
	r := l.command(line)
	r.cmd.Stdin, r.cmd.Stdout, r.cmd.Stderr = tty, tty, tty
	fixture.NoError(l.t, r.cmd.Start())
	fixture.NoError(l.t, tty.Close())
	r.copied = make(chan struct{})
	go func() {
		defer close(r.copied)
		_, _ = io.Copy(r.output, keyboard) // ends with the command
	}()
	return r
}

// install runs "adapter install" on a terminal, and returns its output.
func (l *laptop) install(typed, arguments string) string {
	l.t.Helper()
	r := l.attend(typed, "adapter install "+arguments)
	if err := r.cmd.Wait(); err != nil {
		l.t.Fatalf("%v:\n%s", err, r.output)
	}
	<-r.copied
	return r.output.String()
}

func (l *laptop) expectInEffect(capture string, say bool) {
	l.t.Helper()
	if s := l.adapterSettings().InEffect(); s.Capture != capture || s.AllowSay != say {
		l.t.Fatalf("capture is %s and Say %v, want %s and %v", s.Capture, s.AllowSay, capture, say)
	}
}

// R2140, R2142
func TestUpAsksOnceAndItsYesExpires(t *testing.T) {
	l := newLaptop(t)
	l.write(l.home+"/bin/claude", "#!/bin/sh\necho 2.1.358\n")
	l.write(l.home+"/.codex/config.toml", "")
	l.start(nil, l.firstUp()+" --yes", upReady).stop()
	l.expectInEffect("metadata", false)

	up := l.attend("\n\n", "up")
	up.await(upReady)
	if out := up.stop(); strings.Count(out, "[Y/n]") != 2 || !strings.Contains(out, asksContent+up.url()) {
		t.Errorf("up says:\n%s", out)
	}
	l.expectInEffect("redacted", true)
	if !strings.Contains(l.read(l.home+"/.claude/settings.json"), "asyncRewake") {
		t.Error("Claude Code lacks the hooks for Say")
	}
	if !strings.Contains(l.read(l.home+"/.claude/settings.json"), " --words") {
		t.Error("Claude Code lacks the hook for its messages")
	}
	up = l.attend("", "up")
	up.await(upReady)
	up.stop()
	l.install("", "codex")
	l.expectInEffect("redacted", true)

	other := "http://" + relaytest.RefusingAddr(t)
	foreground := l.start(nil, "adapter --listen 127.0.0.1:0 --url "+other, "adapter listening")
	l.expect("", "adapter status --json", 0, `"capture":"metadata"`)
	foreground.stop()
	foreground = l.start(nil, "adapter --listen 127.0.0.1:0", "adapter listening")
	l.expect("", "adapter status --json", 0, `"capture":"redacted"`)
	foreground.stop()

	logins := l.read(l.state("logins.json"))
	l.saveLogin(other)
	l.expect("", "adapter install codex --yes", 0, "does not apply to "+other)
	l.expectInEffect("metadata", false)
	l.write(l.state("logins.json"), logins)
	l.expect("", "adapter install codex --yes", 0, "")
	l.expectInEffect("metadata", false)

	l.expect("", "up --capture all", cmdline.ExitUsage, "--capture")
	up = l.attend("", "up --capture redacted --allow-say")
	up.await(upReady)
	up.stop()
	l.install("y\n", "codex --url "+other)
	l.expectInEffect("redacted", true)
}

// R2140, R2141
func TestInstallAsksLastAndSuggestsNo(t *testing.T) {
	l := newLaptop(t)
	flags := " --telemetry=false --url http://" + relaytest.RefusingAddr(t)
	l.install("", "codex --dry-run"+flags)
	if out := l.install("y\n\x04", "codex"+flags); !strings.Contains(out, "Installed the hooks") || strings.Contains(out, asksSay) {
		t.Errorf("with the answers of an older script:\n%s", out)
	}
	if out := l.install("\ny\n", "codex"+flags); strings.Count(out, "[y/N]") != 2 {
		t.Errorf("for another relay than up's:\n%s", out)
	}
	l.expectInEffect("metadata", true)

	fixture.NoError(t, os.RemoveAll(l.state("adapter")))
	l.install("", "codex --yes --capture metadata"+flags)
	if out := l.install("n\n", "codex"+flags); strings.Contains(out, asksContent) || !strings.Contains(out, asksSay) {
		t.Errorf("after --capture:\n%s", out)
	}
	l.expectInEffect("metadata", false)
}

// R2141: a question would suspend the job.
func TestABackgroundJobIsNotAsked(t *testing.T) {
	l := newLaptop(t)
	line := "adapter install codex --telemetry=false --url http://" + relaytest.RefusingAddr(t)
	l.expect("", line+" --yes", 0, "")
	_, tty := cmdtest.Terminal(t)
	job := l.command(line).cmd
	shell := exec.Command("/bin/sh", append([]string{"-mc", `"$@" & wait $!`, "sh"}, job.Args...)...)
	shell.Env, shell.Stdin, shell.Stderr = job.Env, tty, tty
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if out, err := shell.Output(); err != nil || !strings.Contains(string(out), "already installed") {
		t.Errorf("%v:\n%s", err, out)
	}
}
