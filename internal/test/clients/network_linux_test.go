package clients

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/netns"
)

// insideVariable tells a test that it runs in its own network.
const insideVariable = "CLIENTS_OWN_NETWORK"

// resolverFiles make the hosts file the only source of names. It lacks farName.
var resolverFiles = map[string]string{
	"hosts":         "127.0.0.1 localhost app.localhost " + nearName + "\n::1 localhost\n",
	"nsswitch.conf": "hosts: files\n",
	"resolv.conf":   "nameserver 127.0.0.1\noptions timeout:1 attempts:1\n",
}

// enterOwnNetwork runs the test again in a network that has only loopback and its own
// names. It reports whether this is that run; if not, the test has its result already.
func enterOwnNetwork(t *testing.T) bool {
	t.Parallel()
	if os.Getenv(insideVariable) == "" {
		if err := netns.Check(); err != nil {
			t.Skipf("this test needs Linux namespaces: %v", err)
		}
		must(t, buildGoDriver())
		path := "PATH=" + os.Getenv("PATH") + ":/usr/sbin:/sbin"
		netns.Rerun(t, append(os.Environ(), path, insideVariable+"=1", programsVariable+"="+program+":"+goDriver))
		return false
	}
	netns.RequireLoopbackOnly(t)
	dir := t.TempDir()
	for name, text := range resolverFiles {
		own := filepath.Join(dir, name)
		must(t, os.WriteFile(own, []byte(text), 0o644))
		must(t, syscall.Mount(own, "/etc/"+name, "", syscall.MS_BIND, ""))
	}
	return true
}
