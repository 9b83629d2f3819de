package main

import "testing"

func TestVersionNamesTheCommitOnce(t *testing.T) {
	const hash = "0123456789abcdef0123456789abcdef01234567"
	for _, c := range []struct{ version, commit, want string }{
		{"v1.2.3", "", "v1.2.3"},
		{"v1.2.3", hash, "v1.2.3 (commit 0123456789ab)"},
		{"v1.2.3-4-g0123456", hash, "v1.2.3-4-g0123456"},
		{"v0.0.0-20260101000000-0123456789ab", hash, "v0.0.0-20260101000000-0123456789ab"},
	} {
		if got := describeBuild(c.version, c.commit); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
