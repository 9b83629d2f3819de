package board_test

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/board"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
)

// Covers R2151 and R2837.
func TestMarkdownReaderLosesNoText(t *testing.T) {
	t.Parallel()
	seed := strconv.Itoa(int(rand.Int32()))
	var damaged string
	runOnAssets(t, "markdown.mjs", &damaged, seed)
	if damaged != "" {
		t.Errorf("seed %s: text is lost from %.400q", seed, damaged)
	}
}

// runOnAssets runs a script of testdata beside the page's modules, and decodes what it prints.
func runOnAssets(t *testing.T, script string, result any, args ...string) {
	t.Helper()
	nodetest.Need(t)
	dir := t.TempDir()
	fixture.NoError(t, board.Page().Write(filepath.Join(dir, "assets")))
	fixture.NoError(t, os.CopyFS(filepath.Join(dir, "testdata"), os.DirFS("testdata")))
	args = append([]string{filepath.Join(dir, "testdata", script)}, args...)
	nodetest.Start(t, script, exec.Command("node", args...)).Next(result)
}
