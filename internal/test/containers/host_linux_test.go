package containers

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/netns"
)

const (
	programVariable = "SLUICE_BIN"
	// insideVariable is set for a test that runs in its own namespaces.
	insideVariable = "CONTAINERS_INSIDE"
	// hostAddress is where containers reach the test.
	hostAddress = "10.244.0.1"
)

// isolated reports whether the test runs in its own namespaces. If not, it runs
// the test there.
func isolated(t *testing.T, tools ...string) bool {
	t.Helper()
	if os.Getenv(insideVariable) != "" {
		netns.RequireLoopbackOnly(t)
		return true
	}
	if os.Getenv(programVariable) == "" {
		t.Skipf("%s is not set: run make test-deploy", programVariable)
	}
	if os.Geteuid() != 0 {
		t.Skip("needs root, to start the relay as another user")
	}
	if err := netns.Check(); err != nil {
		t.Skip(err)
	}
	for _, tool := range tools {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is not installed; .ci/kubernetes installs its tools with micromamba", tool)
		}
	}
	t.Parallel()
	env := []string{insideVariable + "=1", "TMPDIR=" + t.TempDir(), "PATH=" + os.Getenv("PATH") + ":/usr/sbin:/sbin"}
	for _, name := range []string{programVariable, "SLUICE_NATS_SERVER", "SLUICE_SLOW"} {
		env = append(env, name+"="+os.Getenv(name))
	}
	netns.Rerun(t, env)
	return false
}

// newRunner returns a runner whose sluice is the built program.
func newRunner(t *testing.T, env ...string) *manual.Runner {
	r := manual.NewRunner(t, env...)
	link := filepath.Join(r.Dir, "bin/sluice")
	fixture.NoError(t, os.Remove(link))
	fixture.NoError(t, os.Symlink(os.Getenv(programVariable), link))
	return r
}

// host stands in for a container engine.
type host struct {
	image   image
	dir     string            // holds roots and volumes, and ends with the namespace
	names   map[string]string // addresses by name, for /etc/hosts
	started int
}

// newHost makes a bridge for containers. It also hides /run, and so the socket of
// any engine that the machine has.
func newHost(t *testing.T) *host {
	fixture.NoError(t, syscall.Mount("tmpfs", "/run", "tmpfs", 0, ""))
	fixture.NoError(t, ip("link add pods up type bridge", "address add "+hostAddress+"/24 dev pods"))
	return &host{image: readImage(t), dir: "/run/containers", names: map[string]string{}}
}

// ip runs commands of that program, up to the first that fails.
func ip(commands ...string) error {
	for _, command := range commands {
		out, err := exec.Command("ip", strings.Fields(command)...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("ip %s: %w: %s", command, err, out)
		}
	}
	return nil
}

// newNetwork makes a network namespace on the bridge, and returns its address.
func (h *host) newNetwork(name string) (string, error) {
	h.started++
	address := fmt.Sprint("10.244.0.", 1+h.started)
	link := fmt.Sprint("veth", h.started)
	inside := "-n " + name + " "
	return address, ip(
		"netns add "+name,
		"link add "+link+" up master pods type veth peer name eth0 netns "+name,
		inside+"address add "+address+"/24 dev eth0",
		inside+"link set eth0 up",
		inside+"link set lo up",
		inside+"route add default via "+hostAddress,
	)
}

// volume returns the directory of a volume, which it makes on first use.
func (h *host) volume(name string, user, group int, mode os.FileMode) (string, error) {
	dir := filepath.Join(h.dir, "volumes", name)
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	return dir, errors.Join(os.MkdirAll(dir, 0o755), os.Chown(dir, user, group), os.Chmod(dir, mode))
}

// forward passes each connection on to the address that target then returns.
func forward(t *testing.T, address string, target func() string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go splice(client, target())
		}
	}()
	return nil
}

// splice copies in both directions, until one side ends.
func splice(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.Close()
	}()
	_, _ = io.Copy(client, server)
}
