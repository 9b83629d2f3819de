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
	// maxZoneLinks is how many links may lead to the database.
	maxZoneLinks = 8
	// comparedDays covers both seasons of daylight saving time.
	comparedDays = 366
)

// localZoneName returns the IANA name of the zone that the variable TZ names, or else the
// system's file. The relay needs a name, and Go's time.Local has none. lookup may be nil.
func localZoneName(lookup func(string) (string, bool), systemFile string) (string, error) {
	source := systemFile
	if lookup != nil {
		if value, ok := lookup("TZ"); ok {
			source = cmp.Or(strings.TrimPrefix(value, ":"), "UTC")
		}
	}
	name := source
	if filepath.IsAbs(source) {
		name = zoneOfFile(source)
	}
	if !breakdown.IsZone(name) {
		return "", fmt.Errorf("cannot tell this computer's time zone from %q", source)
	}
	if !matchesName(source, name) {
		return "", fmt.Errorf("cannot name this computer's time zone: the file of %s holds another zone, perhaps a mounted one", name)
	}
	return name, nil
}

// matchesName reports whether source, a file or a name, has had the offsets of the named
// zone for the last year. A mount or a copy over a link changes the zone and keeps the name.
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
		if _, name, ok := strings.Cut(path, "/zoneinfo/"); ok {
			return strings.TrimPrefix(name, "posix/")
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
