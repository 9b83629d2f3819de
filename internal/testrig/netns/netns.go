package netns

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

func flags() []string {
	flags := []string{"--net", "--pid", "--fork", "--mount-proc", "--propagation=private", "--kill-child"}
	if os.Getuid() != 0 {
		flags = append(flags, "--map-root-user")
	}
	return flags
}

// Check returns the reason why this machine cannot make the namespaces, if any.
func Check() error {
	out, err := exec.Command("unshare", append(flags(), "sh", "-c", "PATH=$PATH:/usr/sbin:/sbin ip link set lo up")...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("unshare: %w: %s", err, out)
	}
	return nil
}

// Rerun runs this test again, alone and in new namespaces, and reports its result. env
// is the whole environment of that run. It must have a variable by which the test can
// tell that it is inside, and a PATH that has the ip command.
func Rerun(t *testing.T, env []string) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	only := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	// The shell stays as process 1 and reaps orphans, which would otherwise look alive.
	args := append(flags(), "sh", "-c", `ip link set lo up && "$@"; exit $?`, "init", self, "-test.v", "-test.run", only)
	if deadline, ok := t.Deadline(); ok {
		args = append(args, "-test.timeout", (time.Until(deadline) * 9 / 10).String())
	}
	cmd := exec.Command("unshare", args...)
	cmd.Env = env
	out, err := cmd.CombinedOutput()
	report := strings.TrimRight(boilerplate.ReplaceAllString(string(out), ""), "\n")
	switch {
	case err != nil:
		t.Fatalf("%v\n%s", err, report)
	case strings.Contains(string(out), "--- SKIP: "+t.Name()+" "):
		t.Skip(report)
	case !strings.Contains(string(out), "--- PASS: "+t.Name()+" "):
		t.Fatalf("the test did not run in the namespaces:\n%s", out)
	case report != "":
		t.Log("\n" + report)
	}
}

// boilerplate matches the lines of a test's output that the outer test repeats.
var boilerplate = regexp.MustCompile(`(?m)^(=== .*| *--- .*|PASS|FAIL)\n`)

// RequireLoopbackOnly fails the test if it could reach another host.
func RequireLoopbackOnly(t *testing.T) {
	interfaces, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range interfaces {
		if i.Flags&net.FlagLoopback == 0 {
			t.Fatalf("refusing to run: the network namespace has the interface %s", i.Name)
		}
	}
}
