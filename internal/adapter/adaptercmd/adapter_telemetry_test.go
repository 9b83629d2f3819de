package adaptercmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func TestTelemetryComesOnRequestAndGoesWithTheLastHooks(t *testing.T) {
	for tool, file := range map[string]string{"claude-code": ".claude/settings.json", "codex": ".codex/config.toml"} {
		home, project := t.TempDir(), t.TempDir()
		env := []string{"HOME=" + home, "USERPROFILE=" + home, envAdapterDir + "=" + t.TempDir(), "SLUICE_URL=" + relaytest.RefusingAddr(t)}
		f := func(want, port string, args ...string) {
			t.Helper()
			o := sluice.Run(t, nil, env, append([]string{"adapter", args[0], tool, "--yes"}, args[1:]...)...)
			text, _ := os.ReadFile(filepath.Join(home, file))
			if o.Code != 0 || !strings.Contains(o.Stdout, want) || strings.Contains(string(text), port+"/v1/logs") != (port != "") {
				t.Fatalf("%s %s: got %+v, want %q; the file is %s", tool, args, o, want, text)
			}
		}
		f("/v1/logs", "", "install", "--telemetry", "--dry-run")
		f("Installed the hooks", "", "install", "--listen", "127.0.0.1:8790")
		f("ignores telemetry settings in a project", "8790", "install", "--telemetry", "--project", project)
		f("Pointed the telemetry", "8791", "install", "--listen", "127.0.0.1:8791")
		f("stays, for the hooks in", "8791", "uninstall", "--project", project)
		f("Removed the telemetry", "", "install", "--telemetry=false")
		f("already installed", "", "install")
		f("Pointed the telemetry", "8791", "install", "--telemetry")
		f("Installed the hooks", "8791", "install", "--project", project)
		f("stays, for the hooks in", "8791", "uninstall")
		f("Removed the telemetry", "", "uninstall", "--project", project)
		for _, dir := range []string{home, project} {
			if left, _ := os.ReadDir(dir); len(left) > 0 {
				t.Errorf("%s leaves %v", tool, left)
			}
		}
		env = append(env, "OTEL_EXPORTER_OTLP_ENDPOINT=http://collector.example")
		f("the environment sets OTEL_EXPORTER_OTLP_ENDPOINT", "", "install", "--telemetry")
		if o := sluice.Run(t, nil, env, "adapter", "install", "vscode", "--yes", "--telemetry"); o.Code != cmdline.ExitUsage {
			t.Errorf("a tool without such settings: %+v", o)
		}
	}
}
