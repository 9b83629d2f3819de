package main

import (
	"os"
	"testing"
)

func TestD16CopiedDeviceIsReportedOnce(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(restored(t, "one"))); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(credentialPath(dir), 0o600); err != nil {
		t.Fatal(err)
	}
	wantDevice(t, "first", deviceIn(t, dir, "", "status"), exitOK, `^device +one\nid +one--[0-9a-f]{12}\n`, "was copied")
	wantDevice(t, "second", deviceIn(t, dir, "", "status", "--json"), exitOK, `"device": "one",\s+"installation": "one--`, "^$")
}

func TestDeviceLabel(t *testing.T) {
	for id, want := range map[string]string{
		"one":                "one",
		"d-0123456789ab":     "d-0123456789ab",
		"a--b--0123456789ab": "a--b (id a--b--0123456789ab)",
	} {
		if got := deviceLabel(id); got != want {
			t.Errorf("%s: %s, want %s", id, got, want)
		}
	}
}
