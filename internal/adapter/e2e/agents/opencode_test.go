package agents

import (
	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// checkFailedCall expects OpenCode's call to end while its run goes on. R2006
func checkFailedCall(w *agenttest.World, win *agenttest.Window, s agenttest.Session) {
	win.Play(scriptmodel.Use("read", map[string]any{"filePath": w.Path("shop/missing")}), scriptmodel.Think())
	if failed := s.AwaitEvent("tool.failed"); failed.Subject != "read" || failed.Cause == "" {
		w.Errorf("the failure names no call: %s", failed.JSON)
	}
}
