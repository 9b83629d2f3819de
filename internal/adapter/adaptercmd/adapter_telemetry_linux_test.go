package adaptercmd

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func TestInstallOffersTelemetryOnATerminal(t *testing.T) {
	f := func(typed, flags, variable string, asks, adds bool) {
		t.Helper()
		env := []string{"HOME=" + t.TempDir(), "SLUICE_URL=" + relaytest.RefusingAddr(t), variable + "=http://collector.example"}
		o := sluice.Run(t, cmdtest.TerminalWith(t, typed), env, strings.Fields("adapter install codex "+flags)...)
		if !strings.Contains(o.Stdout, "Installed the hooks") ||
			strings.Contains(o.Stderr, "To show tokens") != asks || strings.Contains(o.Stdout, "daemon stop") != adds {
			t.Errorf("%q with %q: %+v", typed, flags, o)
		}
	}
	f("y\ny\n", "", "OTHER", true, true)
	f("\ny\n", "", "OTHER", true, false)
	f("y\n", "--telemetry", "OTHER", false, true)
	f("y\n", "--telemetry=false", "OTHER", false, false)
	f("", "--yes", "OTHER", false, false)
	f("y\n", "", "OTEL_EXPORTER_OTLP_ENDPOINT", false, false)
}
