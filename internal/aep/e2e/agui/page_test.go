package agui

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestTheManualQuotesTheExample(t *testing.T) {
	quotations := regexp.MustCompile("(?s)<!-- example: skip quoted from (\\S+) -->\n```\\w+\n(.*?)```").FindAllStringSubmatch(manual.Page(t, "ag-ui.md"), -1)
	if len(quotations) == 0 {
		t.Fatal("docs/ag-ui.md quotes nothing")
	}
	for _, quotation := range quotations {
		name, code := quotation[1], quotation[2]
		for paragraph := range strings.SplitSeq(code, "\n\n") {
			if !strings.Contains(manual.Page(t, "examples/ag-ui/"+name), paragraph) {
				t.Errorf("%s lacks this code of docs/ag-ui.md:\n%s", name, paragraph)
			}
		}
	}
}

func TestThePlainRouteChecksPostsAndSendsKeepAlives(t *testing.T) {
	var line string
	nodetest.Run(t, plainPackages.Modules(t), repositoryRoot(t), "page_route.mjs").Next(&line)
	if line != "passed" {
		t.Error(line)
	}
}

// TestCopilotKitInChromium leaves its screenshots in the test's artifacts.
func TestCopilotKitInChromium(t *testing.T) {
	modules := frameworkModules(t)
	const server, support = "the-token-of-the-server", "the-token-of-the-support"
	access := testrelay.Access(t, fmt.Sprintf(`
[[grant]]
name = "server"
token = %q
may = ["publish", "observe", "control"]
[[grant]]
name = "support"
token = %q
may = ["observe", "control"]`, server, support))
	relay := testrelay.SpawnKilled(t, access, "SLUICE_SURFACES=aep", "SLUICE_HISTORY=1GiB", "SLUICE_DATA="+t.TempDir())
	script := nodetest.Run(t, modules, map[string]string{
		"root": repositoryRoot(t), "relay": "http://" + relay.Addr, "devtools": nodetest.OpenBrowser(t),
		"bundle": regexp.MustCompile(`esbuild page\.jsx .*`).FindString(manual.Page(t, "ag-ui.md")),
		"server": server, "support": support, "shots": t.ArtifactDir(),
	}, "page_main.mjs", "page_site.mjs")

	var line string
	for script.Next(&line); line != "passed"; script.Next(&line) {
		if line != "busy" {
			t.Log(line)
		}
	}
	testrelay.CheckLog(t, relay)
}

// typeChecker is that of .ci/check-js, which lacks CopilotKit's types.
var typeChecker = nodetest.Packages{Names: []string{"typescript", "@types/node", "@types/react-dom"}}

func TestTheExampleFitsCopilotKitsTypes(t *testing.T) {
	modules := frameworkModules(t)
	tools := typeChecker.Modules(t)
	root := repositoryRoot(t)
	dir := t.TempDir()
	config := fmt.Sprintf(`{
		"extends": %q,
		"compilerOptions": {"typeRoots": [%q], "paths": {"@sluice-relay/client/ag-ui": [%q], "react-dom/client": [%q]}},
		"files": ["server.mjs", "page.jsx", "thread-agent.mjs"], "include": []
	}`, root+"/.ci/js/tsconfig.json", tools+"/@types", root+"/engine/client/js/ag-ui.d.mts", tools+"/@types/react-dom/client.d.ts")
	err := errors.Join(
		os.CopyFS(dir, os.DirFS(root+"/docs/examples/ag-ui")),
		os.Symlink(modules, dir+"/node_modules"),
		os.WriteFile(dir+"/tsconfig.json", []byte(config), 0o644),
	)
	if err != nil {
		t.Fatal(err)
	}
	if output, err := exec.Command(tools+"/.bin/tsc", "--project", dir).CombinedOutput(); err != nil {
		t.Errorf("tsc: %v\n%s", err, output)
	}
}

func repositoryRoot(t *testing.T) string {
	root, err := filepath.Abs(manual.Path(t, ".."))
	if err != nil {
		t.Fatal(err)
	}
	return root
}
