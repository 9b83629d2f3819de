package aepcmd

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/usage/breakdown"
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
		got, _, err := localZoneName(cmdtest.Env(variables...).Lookup, filepath.Join(dir, file), "")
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

// fixedZoneFile returns a zone file (RFC 8536, version 1) with a single offset.
func fixedZoneFile(hours uint32) []byte {
	data := append([]byte("TZif"), make([]byte, 32)...)
	for _, field := range []uint32{1, 4, hours * 3600} { // types, bytes of names, the type's offset
		data = binary.BigEndian.AppendUint32(data, field)
	}
	return append(data, "\x00\x00ABC\x00"...)
}

// Covers R4692.
func TestLocalZoneIsComparedWithItsName(t *testing.T) {
	f := func(name string, hours uint32, matches bool) {
		t.Helper()
		dir := t.TempDir()
		link, target := filepath.Join(dir, "localtime"), filepath.Join(dir, "zoneinfo", name)
		fixture.NoError(t, os.MkdirAll(filepath.Dir(target), 0o700))
		fixture.NoError(t, os.Symlink(target, link))
		fixture.NoError(t, os.WriteFile(link, fixedZoneFile(hours), 0o600))
		got, isRight, err := localZoneName(nil, link, "")
		if err != nil || got != name || isRight != matches {
			t.Errorf("%s with an offset of %d hours: %q, %t, %v", name, hours, got, isRight, err)
		}
	}
	f("Etc/UTC", 0, true)
	f("Asia/Tokyo", 9, true)
	f("Etc/UTC", 9, false)
	f("Asia/Tokyo", 0, false)
	f("Europe/London", 0, false) // right only in winter
	f("Europe/London", 1, false)
}

// Covers R2646.
func TestMountedZoneIsNamedByItsOrigin(t *testing.T) {
	dir := t.TempDir()
	link, target, table := filepath.Join(dir, "localtime"), filepath.Join(dir, "zoneinfo", "UTC"), filepath.Join(dir, "mountinfo")
	fixture.NoError(t, os.Mkdir(filepath.Dir(target), 0o700))
	fixture.NoError(t, os.Symlink(target, link))
	fixture.NoError(t, os.WriteFile(target, fixedZoneFile(9), 0o600))
	f := func(origin, mountPoint, want string) {
		t.Helper()
		mounts := "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 8:1 " + origin + " " + mountPoint + " ro - ext4 /dev/sda1 rw\n3 1\n"
		fixture.NoError(t, os.WriteFile(table, []byte(mounts), 0o600))
		got, isRight, err := localZoneName(nil, link, table)
		if err != nil || got != want || isRight != (want == "Asia/Tokyo") {
			t.Errorf("%s on %s: %q, %t, %v; want %q", origin, mountPoint, got, isRight, err, want)
		}
	}
	f("/usr/share/zoneinfo/Asia/Tokyo", target, "Asia/Tokyo")
	f("/usr/share/zoneinfo/Asia/Tokyo//deleted", target, "Asia/Tokyo")
	f("/usr/share/zoneinfo/Asia/Tokyo", table, "UTC")
	f("/usr/share/zoneinfo/Mars/Olympus", target, "UTC")
	f("/etc/localtime", target, "UTC")
}

// The name goes to the relay, so it must be a zone's, and both results must come from the line.
func FuzzParseZoneMount(f *testing.F) {
	f.Add("2 1 8:1 /usr/share/zoneinfo/Asia/Tokyo /etc/localtime ro - ext4 /dev/sda1 rw\n")
	f.Add("2 1 8:1 /share/zoneinfo/posix/Europe/Berlin//deleted /my\\040zone ro")
	f.Add("2 1 8:1 /zoneinfo/../../etc/passwd /etc/localtime")
	f.Add("3 1 8:1 /zoneinfo/UTC")
	f.Fuzz(func(t *testing.T, line string) {
		name, mountPoint, ok := parseZoneMount(line)
		isValid := breakdown.IsZone(name) && mountPoint != "" && strings.Contains(line, name) && strings.Contains(line, mountPoint)
		if ok != isValid {
			t.Errorf("%q: %q on %q, %t", line, name, mountPoint, ok)
		}
	})
}
