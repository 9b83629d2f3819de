package aepcmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// Covers R2646.
func TestLocalZoneName(t *testing.T) {
	dir := t.TempDir()
	for name, target := range map[string]string{
		"linux": "../usr/share/zoneinfo/Europe/Paris", "macos": "/var/db/timezone/zoneinfo/Asia/Tokyo", "indirect": "linux", "loop": "loop",
	} {
		fixture.NoError(t, os.Symlink(target, filepath.Join(dir, name)))
	}
	fixture.NoError(t, os.WriteFile(filepath.Join(dir, "copy"), []byte("TZif"), 0o600))
	f := func(want, file string, variables ...string) {
		t.Helper()
		got, err := localZoneName(cmdtest.Env(variables...).Lookup, filepath.Join(dir, file))
		if got != want || (err != nil) != (want == "") {
			t.Errorf("%s with %q: %q, %v; want %q", file, variables, got, err, want)
		}
	}
	f("Europe/Paris", "linux")
	f("Asia/Tokyo", "macos")
	f("Europe/Paris", "indirect")
	f("UTC", "missing")
	f("", "copy")
	f("", "loop")
	f("Asia/Kolkata", "linux", "TZ=Asia/Kolkata")
	f("Asia/Kolkata", "linux", "TZ=:/usr/share/zoneinfo/posix/Asia/Kolkata")
	f("Asia/Tokyo", "linux", "TZ=:"+filepath.Join(dir, "macos"))
	f("UTC", "linux", "TZ=")
	f("", "linux", "TZ=CET-1CEST,M3.5.0,M10.5.0/3")
}
