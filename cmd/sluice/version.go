package main

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"strings"
)

// release is the version of a build that no git tag names. The packages take it
// from this line (.ci/packaging/version).
const release = "1.14.0"

// The linker sets these (see the Makefile). Either may be empty.
var buildVersion, buildCommit string

// dirty follows the commit of a work tree with uncommitted changes.
const dirty = "-dirty"

// version returns the program's version, without a leading "v".
func version() string {
	info, _ := debug.ReadBuildInfo()
	v, _ := identifyBuild(buildVersion, buildCommit, info)
	return v
}

// commit returns the git commit that the program was built from, if it is known.
func commit() string {
	info, _ := debug.ReadBuildInfo()
	_, c := identifyBuild(buildVersion, buildCommit, info)
	return c
}

// identifyBuild fills in what the linker left empty, from what Go recorded and
// then from release. info may be nil.
func identifyBuild(version, commit string, info *debug.BuildInfo) (string, string) {
	var tagged, revision, modified string
	if info != nil {
		// Go names an untagged commit v0.0.0-TIME-COMMIT. After "go install
		// MODULE@latest", that is the only record of the commit.
		if rest, untagged := strings.CutPrefix(info.Main.Version, "v0.0.0-"); untagged {
			_, revision, _ = strings.Cut(rest, "-")
		} else if info.Main.Version != "(devel)" {
			tagged = info.Main.Version
		}
		for _, s := range info.Settings {
			switch {
			case s.Key == "vcs.revision":
				revision = s.Value
			case s.Key == "vcs.modified" && s.Value == "true":
				modified = dirty
			}
		}
	}
	return strings.TrimPrefix(cmp.Or(version, tagged, release), "v"), cmp.Or(commit, revision+modified)
}

// describeBuild adds the commit to a version that does not already name it.
func describeBuild(version, commit string) string {
	if commit == "" || strings.Contains(version, fmt.Sprintf("%.7s", commit)) {
		return version
	}
	if hash, modified := strings.CutSuffix(commit, dirty); modified {
		return fmt.Sprintf("%s (commit %.12s, modified)", version, hash)
	}
	return fmt.Sprintf("%s (commit %.12s)", version, commit)
}
