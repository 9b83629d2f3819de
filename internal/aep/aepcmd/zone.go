package aepcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/usage/breakdown"
)

const (
	// localZone is the value of --tz for this computer's time zone.
	localZone = "local"
	// systemZoneFile is a link into the zone database, on Linux and on macOS.
	systemZoneFile = "/etc/localtime"
	// maxZoneLinks is how many links may lead to the database.
	maxZoneLinks = 8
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
	return name, nil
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
