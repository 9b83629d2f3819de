package install

import (
	"crypto/rand"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

const unshare = "unshare --net --pid --fork --mount-proc --kill-child "

func needSystemd(t *testing.T) {
	t.Helper()
	const tools = "systemd-nspawn nsenter apt sudo script ip curl"
	if exec.Command("sh", "-c", unshare+"which "+tools).Run() != nil {
		t.Skip("needs root, namespaces and these programs: " + tools)
	}
}

// isolate runs a test of this package in new namespaces and control groups. There
// port 443 and /run are its own, it reaches only loopback, and no process outlives
// it. Its temporary files are in memory, because an overlay cannot write to another.
func isolate(t *testing.T, test string, env ...string) {
	t.Helper()
	self, err := os.Executable()
	fixture.NoError(t, err)
	out := sh(t, ".", `
		for group in $groups; do echo $$ >"$group/cgroup.procs"; done
		exec `+unshare+`sh -c 'ip link set lo up && mount -t tmpfs tmpfs "$TMPDIR" && mount -t tmpfs tmpfs /run &&
			"$0" -test.v -test.timeout 10m -test.run "^$1$"' "$self" `+test,
		append(env, "self="+self, "TMPDIR="+t.TempDir(), "groups="+strings.Join(newControlGroups(t), " "))...)
	contains(t, out, "--- PASS: "+test+" ")
	t.Log("\n" + out)
}

// newControlGroups makes a group below this process's own in each hierarchy that
// systemd manages. Two systemds in one group would stop each other's services.
func newControlGroups(t *testing.T) (groups []string) {
	t.Helper()
	own, err := os.ReadFile("/proc/self/cgroup")
	fixture.NoError(t, err)
	name := "sluice-test-" + rand.Text() // one for all, because systemd-nspawn copies it between them
	mounts := map[string][]string{"": {"/sys/fs/cgroup", "/sys/fs/cgroup/unified"}, "name=systemd": {"/sys/fs/cgroup/systemd"}}
	for line := range strings.Lines(string(own)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // ID, controllers, path
		for _, mount := range mounts[fields[1]] {
			parent := filepath.Join(mount, fields[2])
			if _, err := os.Stat(filepath.Join(parent, "cgroup.procs")); err != nil {
				continue
			}
			group := filepath.Join(parent, name)
			fixture.NoError(t, os.Mkdir(group, 0o755))
			t.Cleanup(func() { poll.NoError(t, func() error { return removeControlGroup(group) }) })
			groups = append(groups, group)
		}
	}
	return groups
}

// removeControlGroup removes a group and those below it. It fails while one has a process.
func removeControlGroup(group string) error {
	var all []string
	err := filepath.WalkDir(group, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			all = append(all, path)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, path := range slices.Backward(all) {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return nil
}
