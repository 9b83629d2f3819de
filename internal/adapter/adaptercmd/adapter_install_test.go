package adaptercmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func TestInstallWritesOnlyWhenConfirmed(t *testing.T) {
	home := t.TempDir()
	state := filepath.Join(home, "state")
	env := []string{"HOME=" + home, "USERPROFILE=" + home, envAdapterDir + "=" + state, "SLUICE_URL=" + relaytest.RefusingAddr(t), "AEP_TOKEN=" + cmdtest.Secret}
	f := func(args string, code int, want string, directories int) {
		t.Helper()
		o := sluice.Run(t, nil, env, strings.Fields("adapter "+args)...)
		if o.Code != code || !strings.Contains(o.Stdout+o.Stderr, want) {
			t.Errorf("%s: got %+v, want exit code %d and %q", args, o, code, want)
		}
		if got, _ := os.ReadDir(home); len(got) != directories {
			t.Fatalf("%s: the home directory holds %v, want %d entries", args, got, directories)
		}
	}
	f("install", cmdline.ExitUsage, "name one tool", 0)
	f("install claude", cmdline.ExitUsage, "choose one of claude-code, codex", 0)
	f("install --project codex", cmdline.ExitUsage, `use "--project ."`, 0)
	f("install codex --yes --project-name a/b=c", cmdline.ExitUsage, "without its path", 0)
	f("install codex", cmdline.ExitUsage, "confirm with --yes", 0)
	f("install codex --yes --dry-run", 0, `+  "hooks": {`, 0)
	f("install codex --yes", 0, "type /hooks", 2)
	f("install codex --capture full", cmdline.ExitUsage, "confirm with --yes", 2)
	f("install codex", 0, "already installed", 2)
	f("install codex --capture none --yes", 0, "Saved the settings", 2)
	if s, err := adapter.LoadSettings(state); err != nil || s.Token != cmdtest.Secret || s.Capture != "none" {
		t.Errorf("saved %+v, %v", s, err)
	}
	f("uninstall codex", cmdline.ExitUsage, "confirm with --yes", 2)
	f("uninstall codex --dry-run", 0, `-  "hooks": {`, 2)
	f("uninstall codex --yes", 0, "Removed", 1)
	f("uninstall codex", 0, "No Sluice hooks", 1)
}
