package adaptercmd

import (
	"context"
	"strings"
	"testing"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

func TestAdapterCommandsWithoutARunningAdapter(t *testing.T) {
	env := []string{envAdapterDir + "=" + t.TempDir()}
	f := func(args string, code int, stdout, stderr string) {
		t.Helper()
		o := sluice.Run(t, nil, env, strings.Fields("adapter "+args)...)
		if o.Code != code || o.Stdout != stdout || !strings.Contains(o.Stderr, stderr) {
			t.Errorf("%s: got %+v, want %d, %q, %q", args, o, code, stdout, stderr)
		}
	}
	f("hook other", cmdline.ExitOK, "", "unknown tool")
	f("hook codex --unknown", cmdline.ExitOK, "", "not defined")
	f("status --json", cmdline.ExitFailed, `{"running":false}`+"\n", "not running")
	f("stop", cmdline.ExitOK, "not running\n", "")
	f("--listen 0.0.0.0:0", cmdline.ExitUsage, "", "not a loopback address")
	f("--capture all", cmdline.ExitUsage, "", "--capture")
	f("--question-timeout 1h", cmdline.ExitUsage, "", "(fixed limit)")
	f("--question-timeout soon", cmdline.ExitUsage, "", "neither auto nor a duration")
}

func TestAdapterSendsTheSavedTokenOnlyToItsRelay(t *testing.T) {
	dir, saved := t.TempDir(), adapter.DefaultSettings()
	saved.URL, saved.Token = "http://saved.invalid", cmdtest.Secret
	if err := saved.Save(dir); err != nil {
		t.Fatal(err)
	}
	const other = "http://other.invalid"
	a := app{Env: cmdtest.Env(envAdapterDir+"="+dir, cmdline.EnvURL+"="+other)}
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
	f("", other, "")
	f("--url saved.invalid/", saved.URL, cmdtest.Secret)
	f("--detached", saved.URL, cmdtest.Secret)
}
