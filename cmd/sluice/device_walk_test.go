package main

import (
	"os"
	"path/filepath"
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
	for _, e := range examplesOf(walk) {
		if e.mode == "background" {
			wantWatching(r, e) // left running, it would race with the later examples
		} else {
			r.runAll([]example{e})
		}
	}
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

func TestDeviceUnitRuns(t *testing.T) {
	unit := exampleUnder(t, "sync-device.md", "Keeping a full copy on a server", "ini")
	_, command, _ := strings.Cut(unit.text, "ExecStart=/usr/local/bin/")
	command, _, _ = strings.Cut(command, "\n")
	home := filepath.Dir(restored(t, "sluice-device"))
	wantWatching(newExampleRunner(t), example{language: "sh", text: strings.ReplaceAll(command, "%h", home)})
}

// wantWatching runs an example of "device watch" until it has started.
func wantWatching(r *exampleRunner, e example) {
	e.argument = "relays followed"
	stop := r.start(e)
	stop()
}
