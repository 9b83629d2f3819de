package cgroup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Unified stands for version 2 in place of a controller's name. In version 1, each controller
// has its own hierarchy.
const Unified = ""

// Tree is the control groups as one process sees them.
type Tree struct {
	Mount string // the directory that holds the hierarchies
	List  string // the text of /proc/PID/cgroup
}

// Own returns the tree of this process.
func Own() Tree {
	return Tree{Mount: "/sys/fs/cgroup", List: readText("/proc/self/cgroup")}
}

// Dir returns the directory of the process's group for a controller. A container without a
// cgroup namespace sees the host's path in the list, and its own group at the hierarchy's root.
func (t Tree) Dir(controller string) string {
	root := filepath.Join(t.Mount, controller)
	for line := range strings.Lines(t.List) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, path, _ := strings.Cut(rest, ":/")
		if !slices.Contains(strings.Split(controllers, ","), controller) || !filepath.IsLocal(path) {
			continue
		}
		dir := filepath.Join(root, path)
		if _, err := os.Stat(dir); err == nil {
			return dir
		}
	}
	return root
}

// Dirs returns Dir, and the directories of that group's ancestors, whose limits apply too.
func (t Tree) Dirs(controller string) (dirs []string) {
	root := filepath.Join(t.Mount, controller)
	for dir := t.Dir(controller); dir != root; dir = filepath.Dir(dir) {
		dirs = append(dirs, dir)
	}
	return append(dirs, root)
}

// readText returns "" for a file that cannot be read.
func readText(path ...string) string {
	text, _ := os.ReadFile(filepath.Join(path...))
	return string(text)
}
