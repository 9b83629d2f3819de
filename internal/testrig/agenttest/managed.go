package agenttest

import (
	"os"
	"os/exec"
	"testing"
)

// managedDirs hold an administrator's settings, which override the World's own.
var managedDirs = []string{"/etc/claude-code", "/etc/codex", "/etc/gemini-cli", "/etc/qwen-code", "/etc/opencode", "/etc/github-copilot"}

// hideManagedSettings covers each of the managedDirs with an empty one. Only the
// test's mount namespace sees that, and nothing is created on the machine.
func hideManagedSettings(t *testing.T) {
	for _, dir := range managedDirs {
		if _, err := os.Stat(dir); err != nil {
			continue
		}
		if out, err := exec.Command("mount", "--no-mtab", "-t", "tmpfs", "-o", "ro", "empty", dir).CombinedOutput(); err != nil {
			t.Fatalf("cannot hide %s from the agents: %v: %s", dir, err, out)
		}
	}
}
