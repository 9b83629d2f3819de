package install

import (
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
