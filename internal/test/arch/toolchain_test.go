package arch

import (
	"go/version"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// neededGo returns the release that go.mod asks for, such as "1.27".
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

// readSettings returns a file of the repository without its comment lines.
func readSettings(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root(t), name))
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`(?m)^ *#.*\n`).ReplaceAllString(string(text), "")
}

// A pinned patch would keep Go's security fixes out of releases.
func TestBuildsUseTheNewestPatchOfOneGo(t *testing.T) {
	t.Parallel()
	files, err := fs.Glob(os.DirFS(root(t)), ".github/workflows/*.yml")
	if err != nil {
		t.Fatal(err)
	}
	files = append(files, "docs/deploy/Dockerfile")
	named := regexp.MustCompile(`(?:go-version: "?|golang:)(\d[\d.]*)`)
	releases := map[string][]string{}
	for _, file := range files {
		text := readSettings(t, file)
		for _, match := range named.FindAllStringSubmatch(text, -1) {
			release := "go" + match[1]
			releases[release] = append(releases[release], file)
		}
		setups := strings.Count(text, "actions/setup-go@")
		if strings.Count(text, "go-version: ") != setups || strings.Count(text, "check-latest: true") != setups {
			t.Errorf("%s: each setup-go needs go-version and check-latest, or it may take an old patch", file)
		}
	}
	if len(releases) != 1 {
		t.Errorf("want one release of Go, got %v", releases)
	}
	for release, files := range releases {
		if release != version.Lang(release) {
			t.Errorf("%v pin the patch %s", files, release)
		}
		if version.Compare(release, "go"+neededGo(t)) < 0 {
			t.Errorf("%v name %s, which is older than go.mod allows", files, release)
		}
	}
}

func TestDependabotWatchesEveryManifest(t *testing.T) {
	t.Parallel()
	watched := map[string][]string{} // directories by ecosystem
	entry := regexp.MustCompile(`package-ecosystem: (\S+)\s+directories: \[(.*)\]`)
	for _, match := range entry.FindAllStringSubmatch(readSettings(t, ".github/dependabot.yml"), -1) {
		watched[match[1]] = strings.Split(match[2], ", ")
	}
	if !slices.Contains(watched["github-actions"], "/") {
		t.Error("Dependabot does not watch the workflows")
	}

	list := exec.Command("git", "ls-files")
	list.Dir = root(t)
	files, err := list.Output()
	if err != nil {
		t.Skip("git cannot list the files:", err)
	}
	ecosystems := map[string]string{
		"go.mod": "gomod", "Dockerfile": "docker", "package.json": "npm", "pyproject.toml": "pip", "requirements.txt": "pip",
	}
	for file := range strings.SplitSeq(string(files), "\n") {
		ecosystem, isManifest := ecosystems[path.Base(file)]
		if isManifest && !slices.Contains(watched[ecosystem], path.Dir("/"+file)) {
			t.Errorf("Dependabot does not watch %s", file)
		}
	}
}
