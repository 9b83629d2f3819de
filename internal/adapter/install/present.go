package install

import (
	"cmp"
	"os/exec"
	"path/filepath"
)

// Present returns the user's settings file of each tool that is on this machine:
// its program is on PATH, or the directory of that file exists.
func Present(getenv func(string) string) (targets []*Target) {
	for _, name := range Tools() {
		t, err := Locate(name, "", getenv)
		if err != nil {
			continue
		}
		if exists(filepath.Dir(t.Path)) || findProgram(t.Tool.Program.Name, getenv("PATH")) != "" {
			targets = append(targets, t)
		}
	}
	return targets
}

// Installed reports whether the file has hooks of the adapter.
func (t *Target) Installed() bool {
	f, err := readFile(t.Path)
	return err == nil && t.hasHooks(f.text)
}

// InForce reports whether the user or a project has all hooks of a tool, as commands
// that reach the adapter in stateDir. The project "" is the current directory.
func InForce(tool, project, stateDir string, getenv func(string) string) bool {
	for _, place := range []string{"", cmp.Or(project, ".")} {
		t, err := Locate(tool, place, getenv)
		if err == nil && t.Installed() && len(t.Check(stateDir, "")) == 0 {
			return true
		}
	}
	return false
}

// findProgram returns a program in a list of directories, or "".
func findProgram(name, path string) string {
	if name == "" {
		return ""
	}
	for _, dir := range filepath.SplitList(path) {
		if program, err := exec.LookPath(filepath.Join(dir, name)); err == nil && filepath.IsAbs(dir) {
			return program
		}
	}
	return ""
}
