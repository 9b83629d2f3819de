package main

import (
	"context"
	"strings"
	"testing"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/adapter"
)

func TestAdapterCommandsWithoutARunningAdapter(t *testing.T) {
	env := []string{envAdapterDir + "=" + t.TempDir()}
	f := func(args string, code int, stdout, stderr string) {
		t.Helper()
		o := run(t, env, strings.Fields("adapter "+args)...)
		if o.code != code || o.stdout != stdout || !strings.Contains(o.stderr, stderr) {
			t.Errorf("%s: got %+v, want %d, %q, %q", args, o, code, stdout, stderr)
		}
	}
	f("hook other", exitOK, "", "unknown tool")
	f("hook codex --unknown", exitOK, "", "not defined")
	f("status --json", exitFailed, `{"running":false}`+"\n", "not running")
	f("stop", exitOK, "not running\n", "")
	f("--listen 0.0.0.0:0", exitUsage, "", "not a loopback address")
	f("--capture all", exitUsage, "", "--capture")
	f("--question-timeout 1h", exitUsage, "", "(fixed limit)")
}

func TestAdapterSendsTheSavedTokenOnlyToItsRelay(t *testing.T) {
	dir, saved := t.TempDir(), adapter.DefaultSettings()
	saved.URL, saved.Token = "http://saved.invalid", secret
	if err := saved.Save(dir); err != nil {
		t.Fatal(err)
	}
	env := map[string]string{envAdapterDir: dir, envURL: "http://other.invalid"}
	a := app{lookup: func(name string) (string, bool) { return env[name], env[name] != "" }}
	f := func(args, url, token string) {
		t.Helper()
		var got adapter.Settings
		cmd := a.adapterCommand()
		cmd.Action = func(_ context.Context, cmd *cli.Command) (err error) {
			_, got, err = a.adapterSettings(cmd)
			return err
		}
		if err := cmd.Run(t.Context(), strings.Fields("adapter "+args)); err != nil || got.URL != url || got.Token != token {
			t.Errorf("%s: got %+v, %v", args, got, err)
		}
	}
	f("", env[envURL], "")
	f("--url saved.invalid/", saved.URL, secret)
	f("--detached", saved.URL, secret)
}
