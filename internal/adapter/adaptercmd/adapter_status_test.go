package adaptercmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// R2024, R2025, R2026.
func TestStatusComparesTheHooksWithTheInstallation(t *testing.T) {
	home := t.TempDir()
	env := []string{"HOME=" + home, "USERPROFILE=" + home, envAdapterDir + "=" + filepath.Join(home, "state"), "SLUICE_URL=" + relaytest.RefusingAddr(t)}
	f := func(args, text string, want bool) {
		t.Helper()
		o := sluice.Run(t, nil, env, strings.Fields("adapter "+args)...)
		if strings.Contains(o.Stdout+o.Stderr, text) != want {
			t.Errorf("%s: got %+v; want %q there: %t", args, o, text, want)
		}
	}
	write := func(text string) {
		if err := os.WriteFile(filepath.Join(home, ".qwen", "settings.json"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f("install qwen-code --yes", "Installed", true)
	f("status", "warning", false)
	write(`{"disableAllHooks": true}`)
	f("status", "are gone", true)
	f("install qwen-code --yes", "no hook runs", true)
	f("install qwen-code --yes --capture none", "no hook runs", true)
	f("status", "no hook runs", true)
	write("{}")
	f("uninstall qwen-code --dry-run", "No Sluice hooks", true)
	f("status", "are gone", true)
	f("uninstall qwen-code", "No Sluice hooks", true)
	f("status", "warning", false)
}
