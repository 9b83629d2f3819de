package agui

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// frameworks take minutes to install, so .ci/check-js leaves out this file.
// The browser's driver and Mastra come before those that the manual installs.
var frameworks = nodetest.Packages{
	Variable: "SLUICE_CLIENTS", Before: "2027-01-09",
	Names: []string{
		"playwright-core@1.66.1", "@ag-ui/mastra@2.0.2", "@mastra/core@1.85.0",
		"@copilotkit/runtime@1.85.0", "@copilotkit/react-core@1.83.0", "@ag-ui/client@1.0.7", "@ag-ui/core@1.0.7", "rxjs@7.8.1",
		"zod@4.7.4", "react@19.3.1", "react-dom@19.3.1", "hono@5.0.10", "@hono/node-server@2.2.0", "esbuild@0.28.2",
	},
}

// frameworkModules installs the frameworks, or skips the test without
// SLUICE_SLOW=1.
func frameworkModules(t *testing.T) string {
	t.Helper()
	if !slow.On() {
		t.Skip("slow: run make test-clients with SLUICE_SLOW=1")
	}
	return frameworks.Modules(t)
}
