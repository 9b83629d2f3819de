package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The commands of docs/sync-device.md run in order against a real relay, which
// loses its data where the page says so.
func TestDeviceWalkThrough(t *testing.T) {
	walk, lost, found := strings.Cut(manualPage(t, "sync-device.md"), "\n## When the relay loses its data\n")
	if !found {
		t.Fatal("there is no chapter of a relay that loses its data")
	}
	r := newExampleRunner(t)
	dir, data := r.dir, filepath.Join(r.dir, "sluice-data")
	r.serve("sluice serve")
	r.runAll(slices.DeleteFunc(examplesOf(walk), func(e example) bool {
		return e.mode == "" && (strings.Contains(e.text, "make run") || strings.Contains(e.text, "device watch"))
	}))
	r.stopRelay()
	if err := os.RemoveAll(data); err != nil {
		t.Fatal(err)
	}
	r.serve("sluice serve")
	r.runAll(examplesOf(lost))
	for _, name := range []string{"laptop", "server"} {
		if got := mustDevice(t, filepath.Join(dir, name), "", "get", "notes", "today"); got != "{\"text\":\"hello again\"}\n" {
			t.Errorf("%s: %q", name, got)
		}
		if state := statusOf(t, filepath.Join(dir, name)).Relays[0].State; state != "synced" {
			t.Errorf("%s: %s", name, state)
		}
	}
}
