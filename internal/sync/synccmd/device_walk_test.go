package synccmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
)

// The commands of docs/other-protocols/sync-device.md run in order against a real relay, which
// loses its data where the page says so.
func TestDeviceWalkThrough(t *testing.T) {
	walk, lost, found := strings.Cut(manual.Page(t, "other-protocols/sync-device.md"), "\n## When the relay loses its data\n")
	if !found {
		t.Fatal("there is no chapter of a relay that loses its data")
	}
	r := manual.NewRunner(t)
	dir, data := r.Dir, filepath.Join(r.Dir, "sluice-data")
	for _, e := range manual.Examples(walk) {
		if e.Mode == "background" {
			wantWatching(r, e) // left running, it would race with the later examples
		} else {
			r.RunAll([]manual.Example{e})
		}
	}
	r.StopRelay()
	if err := os.RemoveAll(data); err != nil {
		t.Fatal(err)
	}
	r.Serve("sluice serve")
	r.RunAll(manual.Examples(lost))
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
	unit := manual.ExampleUnder(t, "other-protocols/sync-device.md", "Keeping a full copy on a server", "ini")
	_, command, _ := strings.Cut(unit.Text, "ExecStart=/usr/local/bin/")
	command, _, _ = strings.Cut(command, "\n")
	home := filepath.Dir(restored(t, "sluice-device"))
	wantWatching(manual.NewRunner(t), manual.Example{Language: "sh", Text: strings.ReplaceAll(command, "%h", home)})
}

// wantWatching runs an example of "device watch" until it has started.
func wantWatching(r *manual.Runner, e manual.Example) {
	e.Argument = "relays followed"
	stop := r.Start(e)
	stop()
}
