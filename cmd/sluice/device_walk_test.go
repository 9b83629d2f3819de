package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrelay"
)

// The commands of docs/sync-device.md run in order against a real relay, which
// loses its data where the page says so.
func TestDeviceWalkThrough(t *testing.T) {
	walk, lost, found := strings.Cut(manualPage(t, "sync-device.md"), "\n## When the relay loses its data\n")
	if !found {
		t.Fatal("there is no chapter of a relay that loses its data")
	}
	dir, data := t.TempDir(), t.TempDir()
	installProgram(t, dir)
	port := "AEP_PORT=" + testrelay.FixedPort(t)
	p, url := syncRelay(t, data, port)
	address := strings.TrimPrefix(url, "http://")
	if n := runBlocks(t, dir, address, walk); n < 5 {
		t.Fatalf("%d blocks before the loss", n)
	}
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
	for _, name := range []string{"sync.db", "sync.db-wal", "sync.db-shm"} {
		if err := os.Remove(filepath.Join(data, name)); err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
	}
	syncRelay(t, data, port)
	if n := runBlocks(t, dir, address, lost); n < 2 {
		t.Fatalf("%d blocks after the loss", n)
	}
	for _, name := range []string{"laptop", "server"} {
		if got := mustDevice(t, filepath.Join(dir, name), "", "get", "notes", "today"); got != "{\"text\":\"hello again\"}\n" {
			t.Errorf("%s: %q", name, got)
		}
		if state := statusOf(t, filepath.Join(dir, name)).Relays[0].State; state != "synced" {
			t.Errorf("%s: %s", name, state)
		}
	}
}

// manualPage returns the text of a page under docs.
func manualPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../docs", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// installProgram makes this test binary available as bin/sluice under dir.
func installProgram(t *testing.T, dir string) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program := "#!/bin/sh\n" + asProgram + "=1 exec '" + self + "' \"$@\"\n"
	if err := os.Mkdir(filepath.Join(dir, "bin"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "bin", "sluice"), []byte(program), 0o700); err != nil {
		t.Fatal(err)
	}
}

// runBlocks runs the shell blocks of a text, but for those that never end, and
// returns how many there were.
func runBlocks(t *testing.T, dir, address, text string) (n int) {
	t.Helper()
	for {
		_, rest, found := strings.Cut(text, "\n```sh\n")
		if !found {
			return n
		}
		block, rest, found := strings.Cut(rest, "\n```\n")
		if !found {
			t.Fatal("a block has no end")
		}
		text = "\n" + rest
		if strings.Contains(block, "make run") || strings.Contains(block, "device watch") {
			continue
		}
		n++
		cmd := exec.CommandContext(t.Context(), "/bin/sh", "-e", "-c", strings.ReplaceAll(block, "127.0.0.1:8787", address))
		cmd.Dir, cmd.WaitDelay = dir, patience
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s\n%s", err, block, out)
		}
	}
}
