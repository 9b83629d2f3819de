package released

import (
	"os/exec"
	"strings"
	"testing"
)

// skipRecorder notes why a test was skipped.
type skipRecorder struct {
	testing.TB
	reason *string
}

func (r skipRecorder) Skip(args ...any) {
	*r.reason = args[0].(error).Error()
	r.SkipNow()
}

func TestProgramBuildsTheRelease(t *testing.T) {
	out, err := exec.Command(Program(t, Previous), "--help").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "serve") {
		t.Errorf("--help: %v\n%s", err, out)
	}
}

func TestProgramSkipsWithTheRemedy(t *testing.T) {
	f := func(name, commit, want string) {
		t.Helper()
		var reason string
		t.Run(name, func(t *testing.T) { Program(skipRecorder{t, &reason}, commit) })
		if !strings.Contains(reason, commit) || !strings.Contains(reason, want) {
			t.Errorf("%s: skipped with %q, want the commit and %q", name, reason, want)
		}
	}
	f("no commit", strings.Repeat("1", len(V100)), "git")
	t.Setenv("PATH", t.TempDir())
	f("no git", V100, "install git")
}
