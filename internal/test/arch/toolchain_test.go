package arch

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// neededGo returns the release that go.mod asks for, such as "1.26".
func neededGo(t *testing.T) string {
	t.Helper()
	mod, err := os.ReadFile(filepath.Join(root(t), "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	return string(regexp.MustCompile(`(?m)^go (1\.\d+)`).FindSubmatch(mod)[1])
}

func TestReadmeNamesTheGoVersion(t *testing.T) {
	t.Parallel()
	readme, err := os.ReadFile(filepath.Join(root(t), "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	if want := "Go " + neededGo(t) + " or later"; !strings.Contains(string(readme), want) {
		t.Errorf("README.md does not say %q", want)
	}
}

func TestMakeSaysWhenGoIsTooOld(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("make is not installed")
	}
	needed := neededGo(t)
	// The script is what "go" does. An empty complaint means that make goes on.
	f := func(script, target, complaint string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "go.sh")
		if err := os.WriteFile(file, []byte(script), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("make", "-n", "GO=sh "+file, target)
		cmd.Dir = root(t)
		out, err := cmd.CombinedOutput()
		refused := strings.Contains(string(out), "needs Go "+needed+" or later")
		if want := complaint != ""; refused != want || (err != nil) != want || !strings.Contains(string(out), complaint) {
			t.Errorf("%s: make %s: %v\n%s", script, target, err, out)
		}
	}
	f("echo go1.19.8", "run", "is go1.19.8")
	f("echo go1.9", "run", "is go1.9")
	f(`[ "$PWD" = / ] && echo go1.22.2`, "run", "is go1.22.2") // it may not fetch a toolchain
	f("exit 127", "run", "is not installed")
	f("echo go1.19.8", "help", "")
	f("echo go"+needed+".0", "run", "")
	f("echo go1.100rc1", "run", "")
	f("echo devel go1.100-1a2b3c", "run", "")
}
