package aepcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/usage/breakdown"
)

const (
	// localZone is the value of --tz for this computer's time zone.
	localZone = "local"
	// systemZoneFile is a link into the zone database, on Linux and on macOS.
	systemZoneFile = "/etc/localtime"
	// systemMounts lists this process's mounts on Linux: see proc_pid_mountinfo(5).
	systemMounts = "/proc/self/mountinfo"
	// maxZoneLinks is how many links may lead to the database.
	maxZoneLinks = 8
	// comparedDays covers both seasons of daylight saving time.
	comparedDays = 366
)

// localZoneName returns the IANA name of the zone that the variable TZ names, or else the
// system's file. The relay needs a name, and Go's time.Local has none. lookup may be nil.
// isRight is false if the file holds another zone than its name says.
func localZoneName(lookup func(string) (string, bool), systemFile, mounts string) (name string, isRight bool, err error) {
	source := systemFile
	if lookup != nil {
		if value, ok := lookup("TZ"); ok {
			source = cmp.Or(strings.TrimPrefix(value, ":"), "UTC")
		}
	}
	name = source
	if filepath.IsAbs(source) {
		name = cmp.Or(mountedZone(source, mounts), zoneOfFile(source))
	}
	if !breakdown.IsZone(name) {
		return "", false, fmt.Errorf("cannot tell this computer's time zone from %q", source)
	}
	return name, matchesName(source, name), nil
}

// mountedZone returns the name of the zone that is mounted over a file, or "". A container
// gets its host's zone that way, and only the table of mounts has the path on the host.
func mountedZone(file, mounts string) string {
	table, _ := os.ReadFile(mounts) // missing on other systems
	actual, _ := os.Stat(file)      // nil is the same as no file
	for line := range strings.Lines(string(table)) {
		name, mountPoint, ok := parseZoneMount(line)
		if !ok {
			continue
		}
		mounted, _ := os.Stat(mountPoint)
		if os.SameFile(mounted, actual) {
			return name
		}
	}
	return ""
}

// parseZoneMount reads a line of the table of mounts, and reports whether it mounts a zone's file.
func parseZoneMount(line string) (name, mountPoint string, ok bool) {
	const (
		origin = 3
		target = 4
	)
	fields := strings.Fields(line)
	if len(fields) <= target {
		return "", "", false
	}
	// An upgrade of the host's database replaces the file, and the mount keeps the old one.
	name, _ = zoneInPath(strings.TrimSuffix(fields[origin], "//deleted"))
	return name, fields[target], breakdown.IsZone(name)
}

// matchesName reports whether source, a file or a name, has had the offsets of the named
// zone for the last year. A copy over a link changes the zone and keeps the name.
func matchesName(source, name string) bool {
	named, err := breakdown.LoadZone(name)
	if err != nil {
		return false
	}
	actual, err := readZone(source)
	if err != nil {
		return true // there is only the name, as in an image without a zone database
	}
	now := time.Now()
	for day := range comparedDays {
		at := now.AddDate(0, 0, -day)
		_, got := at.In(actual).Zone()
		_, want := at.In(named).Zone()
		if got != want {
			return false
		}
	}
	return true
}

// readZone returns the zone that a process gets from a file or a name.
func readZone(source string) (*time.Location, error) {
	if !filepath.IsAbs(source) {
		return time.LoadLocation(source)
	}
	data, err := os.ReadFile(source)
	if err != nil {
		return nil, err
	}
	return time.LoadLocationFromTZData(source, data)
}

// zoneOfFile follows links until a path is in a zone database, and returns "" if none is.
func zoneOfFile(path string) string {
	for range maxZoneLinks {
		if name, ok := zoneInPath(path); ok {
			return name
		}
		target, err := os.Readlink(path)
		if errors.Is(err, fs.ErrNotExist) {
			return "UTC" // as for every other program
		}
		if err != nil {
			return ""
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(filepath.Dir(path), target)
		}
		path = target
	}
	return ""
}

// zoneInPath returns the part of a path within a zone database, and whether it is in one.
func zoneInPath(path string) (name string, ok bool) {
	_, name, ok = strings.Cut(path, "/zoneinfo/")
	return strings.TrimPrefix(name, "posix/"), ok
}
