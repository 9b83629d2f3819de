package main

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"
)

func TestVersionOfEachKindOfBuild(t *testing.T) {
	const hash = "0123456789abcdef0123456789abcdef01234567"
	const untagged = "v0.0.0-20260101000000-0123456789ab"
	recorded := func(version string, settings ...debug.BuildSetting) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Version: version}, Settings: settings}
	}
	revision := debug.BuildSetting{Key: "vcs.revision", Value: hash}
	clean := debug.BuildSetting{Key: "vcs.modified", Value: "false"}
	modified := debug.BuildSetting{Key: "vcs.modified", Value: "true"}
	for _, c := range []struct {
		name, version, commit string
		info                  *debug.BuildInfo
		want                  string
	}{
		{"no record", "", "", nil, release},
		{"outside git", "", "", recorded("(devel)"), release},
		{"make", "", hash, recorded("(devel)"), release + " (commit 0123456789ab)"},
		{"make with changes", "", hash + "-dirty", recorded("(devel)"), release + " (commit 0123456789ab, modified)"},
		{"make at a tag", "v1.2.3", hash, recorded("(devel)"), "1.2.3 (commit 0123456789ab)"},
		{"make after a tag", "v1.2.3-4-g0123456", hash, recorded("(devel)"), "1.2.3-4-g0123456"},
		{"go build", "", "", recorded(untagged, revision, clean), release + " (commit 0123456789ab)"},
		{"go build with changes", "", "", recorded(untagged+"+dirty", revision, modified), release + " (commit 0123456789ab, modified)"},
		{"go build at a tag", "", "", recorded("v1.2.3", revision, clean), "1.2.3 (commit 0123456789ab)"},
		{"go install", "", "", recorded(untagged), release + " (commit 0123456789ab)"},
		{"go install of a tag", "", "", recorded("v1.2.3"), "1.2.3"},
		{"go install after a tag", "", "", recorded("v1.2.4-0.20260101000000-0123456789ab"), "1.2.4-0.20260101000000-0123456789ab"},
	} {
		if got := describeBuild(identifyBuild(c.version, c.commit, c.info)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestChangelogDescribesTheRelease(t *testing.T) {
	text, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	if heading := "\n## " + release + "\n"; !strings.Contains(string(text), heading) {
		t.Errorf("CHANGELOG.md lacks the heading %q", heading)
	}
}
