package arch

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// The go command also sees what a library imports, which the graph does not.
func TestClientBuildsOnlyItsWebSocketLibrary(t *testing.T) {
	t.Parallel()
	const client = module + "/engine/client"
	out, err := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", client).Output()
	if err != nil || !strings.Contains(string(out), client) {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	codecs := []string{module + "/codec/approval", module + "/codec/digest", module + "/codec/form"}
	for name := range strings.FieldsSeq(string(out)) {
		if !within(name, client) && !slices.Contains(codecs, name) && !within(name, "github.com/coder/websocket") {
			t.Errorf("an importer of engine/client builds %s", name)
		}
	}
}
