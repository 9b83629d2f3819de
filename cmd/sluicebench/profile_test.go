package main

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"testing"
)

// Two runs with the same profiles of two loads must differ in nothing.
func TestProfileDiffSubtractsEveryLoad(t *testing.T) {
	var profile bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&profile, 0); err != nil {
		t.Fatal(err)
	}
	old, now := t.TempDir(), t.TempDir()
	for _, dir := range []string{old, now} {
		for _, load := range []string{"return-away", "return-connect", "latency"} {
			if err := os.WriteFile(filepath.Join(dir, load+".cpu.pprof"), profile.Bytes(), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	var out, errs bytes.Buffer
	a := app{stdout: &out, stderr: &errs}
	code := a.main(t.Context(), []string{"sluicebench", "profile-diff", "--only", "return", old, now})
	if code != exitOK || !strings.Contains(out.String(), "loads: return-away, return-connect\n") || !strings.Contains(out.String(), "accounting for 0,") {
		t.Errorf("exit %d:\n%s\n%s", code, &out, &errs)
	}
}
