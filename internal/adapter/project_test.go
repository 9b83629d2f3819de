package adapter

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// R1402
func TestFindProject(t *testing.T) {
	home := t.TempDir()
	for name, text := range map[string]string{
		".git/HEAD":                       "ref: refs/heads/dotfiles\n",
		"shop/.git/HEAD":                  "ref: refs/heads/feature/x\n",
		"shop/.git/worktrees/a/HEAD":      "ref: refs/heads/fix\n",
		"shop/.git/worktrees/a/commondir": "../..\n",
		"shop/.git/modules/lib/HEAD":      "0123abcd\n",
		"shop/lib/.git":                   "gitdir: ../.git/modules/lib\n",
		"tree-a/.git":                     "gitdir: " + filepath.Join(home, "shop/.git/worktrees/a") + "\n",
		"blog.git/worktrees/b/commondir":  "../..\n",
		"blog.git/worktrees/b/HEAD":       "ref: refs/heads/.invalid\n",
		"tree-b/.git":                     "gitdir: ../blog.git/worktrees/b\r\n",
		"broken/.git":                     "gitdir: gone\n",
		"large/.git":                      "gitdir: " + strings.Repeat("a", maxGitFileBytes),
	} {
		path := filepath.Join(home, name)
		if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, []byte(text), 0o600) != nil {
			t.Fatal("cannot write", path)
		}
	}
	for dir, want := range map[string]string{
		"shop": "shop feature/x", "shop/src/deep": "shop feature/x", "tree-a/src": "shop fix", "tree-b": "blog ",
		"shop/lib": "lib ", "notes/2026": "2026 ", "broken/src": "broken ", "large": "large ", ".": "home ",
	} {
		if folder, branch := findProject(filepath.Join(home, dir), home); folder+" "+branch != want {
			t.Errorf("%s: got %q and %q, want %q", dir, folder, branch, want)
		}
	}
	if folder, _ := findProject("", home); folder != "" {
		t.Errorf("without a directory: %q", folder)
	}
}

func TestSettingsDecideTheAttributes(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "acme")
	f := func(capture, projects, person, want string) {
		t.Helper()
		s := Settings{Capture: capture, ProjectNames: projects, Person: person}
		owner, _ := s.Owner(dir)
		if got := fmt.Sprint(s.attributes(owner)); got != "map["+want+"]" || s.validateOwner() != nil {
			t.Errorf("%s, %s, %s: got %s, %v", capture, projects, person, got, s.validateOwner())
		}
	}
	f("metadata", "", "", "")
	f("metadata", "auto", "ada", "sluiceperson:ada sluiceproject:acme")
	f("none", "auto", "ada", "")
	f("metadata", "none", "none", "")
	f("metadata", "ci", "none", "sluiceproject:ci")
	f("metadata", "acme=client,none", "none", "sluiceproject:client")
	f("metadata", "other=x", "none", "sluiceproject:acme")
	f("metadata", "auto,acme=none", "ada", "sluiceperson:ada")

	running, _ := Settings{ProjectNames: "auto", Person: "ada"}.Owner(dir)
	if got := (Settings{ProjectNames: "acme=none", Person: "none"}).attributes(running); len(got) > 0 {
		t.Errorf("a running session still sends %v", got)
	}
	for _, s := range []Settings{{Person: "a\nb"}, {Person: strings.Repeat("a", MaxOwnerBytes+1)}, {ProjectNames: "a,"}, {ProjectNames: "=b"}} {
		if s.validateOwner() == nil {
			t.Errorf("%q and %q are accepted", s.Person, s.ProjectNames)
		}
	}
}

func FuzzProjectNames(f *testing.F) {
	f.Add("a=b,none", "/src/a", "gitdir: ..\n")
	f.Fuzz(func(t *testing.T, names, dir, gitFile string) {
		s, tree := Settings{ProjectNames: names}, t.TempDir()
		if s.validateOwner() != nil || os.WriteFile(filepath.Join(tree, ".git"), []byte(gitFile), 0o600) != nil {
			return
		}
		for _, dir := range []string{tree, filepath.Join(tree, filepath.Clean("/"+dir))} {
			if owner, _ := s.Owner(dir); owner.Project != termsafe.Printable(owner.Project, MaxOwnerBytes) || owner.Project == NoName {
				t.Errorf("the project is %q", owner.Project)
			}
		}
	})
}
