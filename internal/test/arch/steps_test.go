package arch

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// output returns what a command prints in the repository. It hides a calling make from it.
func output(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	if cmd.Err != nil {
		t.Skip(cmd.Err)
	}
	cmd.Dir = root(t)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "PKG=") })
	cmd.Env = append(cmd.Env, "MAKEFLAGS=--no-print-directory")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return string(out)
}

// A run of ./... does not count, because many suites skip without their step's tools.
func TestEverySuiteBelongsToAStep(t *testing.T) {
	t.Parallel()
	args := []string{"--dry-run"}
	for step := range strings.FieldsSeq(output(t, "make", "list-ci", "list-slow")) {
		// A dry run executes lines that call make, and those of the benchmarks also install a peer.
		if step != "slow-bench" {
			args = append(args, "ci-"+step)
		}
	}
	commands := strings.ReplaceAll(output(t, "make", args...), "\\\n", " ")
	named := map[string]bool{}
	for line := range strings.Lines(commands) {
		isPartial := strings.Contains(line, " -race ") || strings.Contains(line, "-run Cluster")
		if strings.Contains(line, "go test ") && !isPartial {
			for word := range strings.FieldsSeq(line) {
				named[strings.TrimRight(word, "/;")] = true
			}
		}
	}

	suites := output(t, "go", "list", "-find", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}", "./...")
	for dir := range strings.Lines(suites) {
		suite := "." + strings.TrimPrefix(strings.TrimSpace(dir), root(t))
		parent := "./" + filepath.Dir(suite)
		if !named[suite] && !named[suite+"/..."] && !named[parent+"/..."] {
			t.Errorf("no step runs %s: add it to a target that .ci/steps.mk calls", suite)
		}
	}
}

// go test passes if -run names a scenario that does not exist.
func TestTheBoardHasTheScenariosThatCIRuns(t *testing.T) {
	t.Parallel()
	all := readSettings(t, "internal/aep/e2e/board/board_test.go")
	lines := regexp.MustCompile(`(?m)^CI_BOARD .= (.*)`).FindAllStringSubmatch(readSettings(t, ".ci/steps.mk"), -1)
	if len(lines) == 0 {
		t.Fatal(".ci/steps.mk names no scenario")
	}
	for _, line := range lines {
		for scenario := range strings.FieldsSeq(line[1]) {
			if !strings.Contains(all, `run("`+scenario+`"`) {
				t.Errorf("the board has no scenario %s", scenario)
			}
		}
	}
}

func TestCIQuotesOnlyTheFailedTests(t *testing.T) {
	t.Parallel()
	f := func(log, want string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "log")
		if err := os.WriteFile(file, []byte(log), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := output(t, "awk", "-f", ".ci/failures.awk", file); got != want {
			t.Errorf("of\n%s\nit quotes\n%s\nwant\n%s", log, got, want)
		}
	}
	f("ok  \ta\t1s\n--- FAIL: TestA (1s)\n    a.go:1: why\nFAIL\nFAIL\tb\t1s\nok  \tc\t1s\n",
		"--- FAIL: TestA (1s)\n    a.go:1: why\nFAIL\tb\t1s\n")
	f("=== RUN   TestA\n    a.go:1: why\n=== NAME  TestB\n    b.go:1: fine\n--- PASS: TestB (1s)\n--- FAIL: TestA (1s)\nFAIL\n",
		"--- FAIL: TestA (1s)\n    a.go:1: why\n")
	f("a.go:1: unused\nmake: failed\n", "a.go:1: unused\nmake: failed\n")
}
