package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/adapter"
)

func TestInstallWritesOnlyWhenConfirmed(t *testing.T) {
	home := t.TempDir()
	state := filepath.Join(home, "state")
	env := []string{"HOME=" + home, "USERPROFILE=" + home, envAdapterDir + "=" + state, "SLUICE_URL=http://relay.invalid", "AEP_TOKEN=" + secret}
	f := func(args string, code int, want string, directories int) {
		t.Helper()
		o := run(t, env, strings.Fields("adapter "+args)...)
		if o.code != code || !strings.Contains(o.stdout+o.stderr, want) {
			t.Errorf("%s: got %+v, want exit code %d and %q", args, o, code, want)
		}
		if got, _ := os.ReadDir(home); len(got) != directories {
			t.Fatalf("%s: the home directory holds %v, want %d entries", args, got, directories)
		}
	}
	f("install", exitUsage, "name one tool", 0)
	f("install claude", exitUsage, "choose one of claude-code, codex", 0)
	f("install --project codex", exitUsage, `use "--project ."`, 0)
	f("install claude-code --yes --listen 127.0.0.1:0", exitUsage, "port cannot be 0", 0)
	f("install codex", exitUsage, "confirm with --yes", 0)
	f("install codex --yes --dry-run", 0, `+  "hooks": {`, 0)
	f("install codex --yes", 0, "type /hooks", 2)
	f("install codex --capture full", exitUsage, "confirm with --yes", 2)
	f("install codex", 0, "already installed", 2)
	f("install codex --capture none --yes", 0, "Saved the settings", 2)
	if s, err := adapter.LoadSettings(state); err != nil || s.Token != secret || s.Capture != "none" {
		t.Errorf("saved %+v, %v", s, err)
	}
	f("uninstall codex", exitUsage, "confirm with --yes", 2)
	f("uninstall codex --dry-run", 0, `-  "hooks": {`, 2)
	f("uninstall codex --yes", 0, "Removed", 1)
	f("uninstall codex", 0, "No Sluice hooks", 1)
}
