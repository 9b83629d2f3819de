package synccmd

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const checkPhrase = "no event of this owner.*check the phrase"

// wantNoDoubt runs a command that must succeed without doubting the phrase.
func wantNoDoubt(t *testing.T, dir, stdin, command string) string {
	t.Helper()
	o := deviceIn(t, dir, stdin, strings.Fields(command)...)
	if o.Code != exitOK || strings.Contains(o.Stderr, "check the phrase") {
		t.Errorf("%s: exit %d, %q", command, o.Code, o.Stderr)
	}
	return o.Stdout
}

// Covers D38.
func TestRestoreWithMistypedKey(t *testing.T) {
	_, url := syncRelay(t, t.TempDir())
	_, empty := syncRelay(t, t.TempDir())
	expect(t, justRestored(t, "writer", url), "", "put notes a {} --sync", exitOK, "", checkPhrase)
	generated := filepath.Join(t.TempDir(), "generated")
	mustDevice(t, generated, "", "init", "--relay", url)
	wantNoDoubt(t, generated, "", "sync")
	wantNoDoubt(t, justRestored(t, "right", empty, url), "", "sync")

	// One relay has the events, and the empty one is reached only later.
	down := "http://127.0.0.1:" + testrelay.FixedPort(t)
	late := justRestored(t, "late", url, down)
	deviceIn(t, late, "", "sync")
	mustDevice(t, late, "", "relay", "add", empty)
	if o := deviceIn(t, late, "", "sync"); strings.Contains(o.Stderr, "check the phrase") {
		t.Errorf("a device that has rows warns: %q", o.Stderr)
	}

	dir := filepath.Join(t.TempDir(), "wrong")
	mustDevice(t, dir, testKey, "restore", "--phrase-file", "-", "--relay", url)
	expect(t, dir, "", "sync", exitOK, "received 0", checkPhrase)
	wantNoDoubt(t, dir, "", "sync")
}

// Covers D38.
func TestRekeyWithMistypedKey(t *testing.T) {
	_, url := syncRelay(t, t.TempDir())
	_, empty := syncRelay(t, t.TempDir())
	one, right, wrong := restored(t, "one", url), restored(t, "right", empty, url), restored(t, "wrong", url)
	mustDevice(t, one, "", "put", "notes", "a", "{}", "--sync")
	mustDevice(t, wrong, "", "put", "notes", "b", "{}")
	phrase := wantNoDoubt(t, one, "", "rekey")
	wantNoDoubt(t, right, phrase, "rekey --phrase-file -")
	expect(t, wrong, testKey, "rekey --phrase-file -", exitOK, "^$", checkPhrase)

	// The advice reunites the devices.
	wantNoDoubt(t, wrong, phrase, "rekey --phrase-file -")
	mustDevice(t, one, "", "sync")
	mustDevice(t, one, "", "get", "notes", "b")
}
