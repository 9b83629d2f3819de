package js_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestTheArchiveBuildsWithoutGoAndEachEntryPointImports(t *testing.T) {
	for _, tool := range []string{"make", "npm", "tar"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is not installed", tool)
		}
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	// Links stand in for a clone, so that the test leaves the real dist/ alone.
	dir := t.TempDir()
	for _, name := range []string{"Makefile", "go.mod", ".ci", "bench", "cmd", "engine", "LICENSE", "NOTICE"} {
		if err := os.Symlink(filepath.Join(root, name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	install := exec.CommandContext(t.Context(), "sh", "-ec", `
		make dist-clients GO=no-such-go VERSION=v1.2.3
		echo {} >package.json
		npm install --offline --no-audit --no-fund --no-update-notifier ./dist/sluice-relay-client-1.2.3.tgz`)
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	runNode(t, "testdata/installed.mjs", dir)
}
