package adapter

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// No test may get the main thread: it never ends, and /proc/self shows its namespaces.
func init() { runtime.LockOSThread() }

func enterNewNetwork(t *testing.T) {
	t.Helper()
	runtime.LockOSThread() // never unlocked, so the thread ends with the test
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		t.Skipf("cannot make a network namespace: %v", err)
	}
}

// Covers R4707. The other process may yet start a relay, as in a container.
func TestAnotherProcessOnLoopbackIsANetwork(t *testing.T) {
	enterNewNetwork(t)
	other := exec.CommandContext(t.Context(), "sleep", "3600")
	must(t, other.Start())
	if lacksNetwork(true) {
		t.Error("the other process was missed")
	}
	if !lacksNetwork(false) {
		t.Error("a later sandbox's init would keep its adapter for good")
	}
	must(t, other.Process.Kill())
	_ = other.Wait() // it reports the signal
	if !lacksNetwork(true) {
		t.Error("a process that has ended still counts")
	}
}

func TestOnlyAnAddressBeyondLoopbackIsANetwork(t *testing.T) {
	enterNewNetwork(t)
	for _, step := range []struct {
		command string
		lacks   bool
	}{
		{"link set lo up", true},
		{"link add inner0 type veth peer name outer0", true},
		{"address add 192.0.2.2/24 dev inner0", false},
	} {
		if out, err := exec.Command("ip", strings.Fields(step.command)...).CombinedOutput(); err != nil {
			t.Skipf("cannot run ip %s: %v: %s", step.command, err, out)
		}
		if got := lacksNetwork(true); got != step.lacks {
			t.Errorf("after ip %s: lacksNetwork is %t", step.command, got)
		}
	}
}

// Covers R4707. Another user's process may yet start a relay.
func TestAnAdapterThatCannotSeeOtherUsersIsNotAlone(t *testing.T) {
	enterNewNetwork(t)
	// Kernels before 5.8, where the option would reach every mount of proc, refuse this spelling.
	replaceProc(t, "proc", "hidepid=invisible,gid=65533")
	other := exec.CommandContext(t.Context(), "sleep", "3600")
	must(t, other.Start())
	t.Cleanup(func() { _ = other.Wait() })

	// This thread keeps root as its real user, so that the test can end the other process.
	const nobody = 65534
	if _, _, errno := syscall.RawSyscall(syscall.SYS_SETRESUID, 0, nobody, 0); errno != 0 {
		t.Skipf("cannot change the user: %v", errno)
	}
	if lacksNetwork(true) {
		t.Error("the hidden process was taken for none")
	}
}

// Covers R4707. Under gVisor, each task has its own net/dev, so those files prove nothing.
func TestAnAdapterThatCannotCompareNamespacesIsNotAlone(t *testing.T) {
	enterNewNetwork(t)
	replaceProc(t, "tmpfs", "")
	for _, task := range []string{"/proc/1", "/proc/1/task/1", "/proc/2"} {
		must(t, os.MkdirAll(task+"/net", 0o700))
		must(t, os.WriteFile(task+"/net/dev", nil, 0o600))
	}
	must(t, os.Symlink("2", "/proc/self"))
	must(t, os.Symlink("2", "/proc/thread-self"))
	if lacksNetwork(true) {
		t.Error("process 1 was taken to be in another namespace")
	}
}

// replaceProc mounts another /proc for the thread that enterNewNetwork has locked.
func replaceProc(t *testing.T, fileSystem, options string) {
	t.Helper()
	must(t, syscall.Unshare(syscall.CLONE_NEWNS))
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		t.Skipf("cannot make the mounts private: %v", err)
	}
	if err := syscall.Mount(fileSystem, "/proc", fileSystem, 0, options); err != nil {
		t.Skipf("cannot mount %s: %v", fileSystem, err)
	}
}
