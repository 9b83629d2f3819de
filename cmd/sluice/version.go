package main

import (
	"fmt"
	"runtime/debug"
	"strings"
)

// buildVersion is set by the linker (make build).
var buildVersion string

// version returns the version set by the linker, else the module's version,
// else "dev".
func version() string {
	if buildVersion != "" {
		return buildVersion
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" && info.Main.Version != "(devel)" {
		return info.Main.Version
	}
	return "dev"
}

// buildCommit is set by the linker (see the Makefile).
var buildCommit string

// commit returns the git commit that the program was built from, if it is known.
func commit() string {
	if info, ok := debug.ReadBuildInfo(); ok && buildCommit == "" {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value
			}
		}
	}
	return buildCommit
}

// describeBuild adds the commit to a version that does not already name it.
func describeBuild(version, commit string) string {
	if commit == "" || strings.Contains(version, fmt.Sprintf("%.7s", commit)) {
		return version
	}
	return fmt.Sprintf("%s (commit %.12s)", version, commit)
}
