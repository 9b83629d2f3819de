//go:build linux || darwin || windows

package platform

import (
	"os"
	"os/exec"
	"slices"
	"testing"
)

func TestProcessIsKnownByItsStart(t *testing.T) {
	pid := os.Getpid()
	self, err := InspectProcess(pid)
	if args := ProcessArgs(pid); err != nil || self.Parent != os.Getppid() || !slices.Equal(args, os.Args) {
		t.Fatalf("%+v with the arguments %q, error %v", self, args, err)
	}
	child := exec.Command(os.Args[0], "-test.run=^$")
	if err := child.Run(); err != nil {
		t.Fatal(err)
	}
	f := func(what string, pid int, start string, want bool) {
		t.Helper()
		if got := ProcessEnded(pid, start); got != want {
			t.Errorf("%s has ended: %v", what, got)
		}
	}
	f("this process", pid, self.Start, false)
	f("an earlier process with this ID", pid, "1"+self.Start, true)
	f("the child", child.Process.Pid, self.Start, true)
	f("a process in another namespace", child.Process.Pid, "1@elsewhere", false)
}
