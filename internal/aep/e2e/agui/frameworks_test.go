package agui

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// frameworks take minutes to install. Mastra's versions stand here, so that
// .ci/check-js does not install it.
var frameworks = nodetest.Packages{Example: "ag-ui", Names: []string{"playwright-core", "@ag-ui/mastra@2.0.2", "@mastra/core@1.90.0"}}

// frameworkModules installs the frameworks, or skips the test without
// SLUICE_SLOW=1.
func frameworkModules(t *testing.T) string {
	t.Helper()
	if !slow.On() {
		t.Skip("slow: run make test-clients with SLUICE_SLOW=1")
	}
	return frameworks.Modules(t)
}
