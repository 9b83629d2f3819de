package synccmd

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
)

// The example for Node reproduces every vector of docs/protocols/sync-format.md. Covers D10.
func TestSecondImplementationVectors(t *testing.T) {
	got := runNode(t, "vectors.mjs", manual.Path(t, "protocols/sync-format.md"))
	results := regexp.MustCompile(`(?m)^\S+ -> .*$`).FindAllString(manual.Page(t, "protocols/sync-format.md"), -1)
	if want := strings.Join(results, "\n"); got != want || want == "" {
		t.Errorf("Node computes:\n%s\nthe page has:\n%s", got, want)
	}
}

// The example for Node and a real device read each other's rows, deletes and files.
// Covers D10.
func TestSecondImplementationSyncs(t *testing.T) {
	const rowID = `café "1" <😀>`
	_, url := syncRelay(t, t.TempDir())
	dir := restored(t, "go", url)
	blob, file := attachRandom(t, dir)
	for _, id := range []string{rowID, "deleted-by-go", "deleted-by-node"} {
		mustDevice(t, dir, "", "put", "notes", id, `{"text":"ü\n"}`, "--sync")
	}
	mustDevice(t, dir, "", "delete", "notes", "deleted-by-go", "--sync")

	reversed := runNode(t, "exchange.mjs", url, testPhrase, rowID, blob)

	mustDevice(t, dir, "", "sync")
	if got := mustDevice(t, dir, "", "get", "notes", rowID); got != `{"saw":{"text":"ü\n"}}`+"\n" {
		t.Errorf("the edited row is %q", got)
	}
	wantDevice(t, "deleted row", deviceIn(t, dir, "", "get", "notes", "deleted-by-node"), cmdline.ExitFailed, "^$", "")
	slices.Reverse(file)
	wantAttachment(t, dir, reversed, file)
}

// attachRandom attaches a file of two chunks.
func attachRandom(t *testing.T, dir string) (blob string, content []byte) {
	t.Helper()
	content = make([]byte, synccrypt.ChunkBytes+100)
	_, _ = rand.Read(content) // never fails
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(mustDevice(t, dir, "", "attach", path)), content
}

func wantAttachment(t *testing.T, dir, blob string, want []byte) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	mustDevice(t, dir, "", "fetch", blob, path)
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("file %s differs: %d bytes, %v", blob, len(got), err)
	}
}

// runNode runs a script of testdata with the word list as its input.
func runNode(t *testing.T, script string, args ...string) string {
	t.Helper()
	nodetest.Need(t)
	cmd := exec.CommandContext(cmdtest.Context(t), "node", append([]string{filepath.Join("testdata", script)}, args...)...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(wordList(t)), t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", script, err)
	}
	return strings.TrimSpace(string(out))
}

// wordList returns the BIP39 words, one a line. The first 11 bits of entropy
// select a phrase's first word.
func wordList(t *testing.T) string {
	t.Helper()
	var words []string
	for i := range uint16(2048) {
		var entropy [16]byte
		binary.BigEndian.PutUint16(entropy[:], i<<5)
		phrase, err := synccrypt.NewPhrase(12, bytes.NewReader(entropy[:]))
		if err != nil {
			t.Fatal(err)
		}
		words = append(words, strings.Fields(phrase)[0])
	}
	return strings.Join(words, "\n")
}
