package adapter

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluice-relay/sluice/internal/client"
)

const (
	maxGitFileBytes = 4 << 10
	maxPathBytes    = 4 << 10 // bounds the search for a repository
)

// findProject returns the folder name and the branch of the repository that holds
// dir. Outside a repository, it returns the name of dir. It reads git's files
// itself, because git may be missing or slow.
func findProject(dir, home string) (folder, branch string) {
	if dir = filepath.Clean(dir); dir == filepath.Clean(home) && home != "" {
		return "home", "" // its name is the login name, which the user may omit
	}
	// A repository in the home directory holds settings, not the projects below it.
	for root := dir; filepath.IsAbs(root) && len(root) <= maxPathBytes && folderName(root) != "" && root != filepath.Clean(home); root = filepath.Dir(root) {
		if gitDir := gitDirectory(root); gitDir != "" {
			branch, _ = strings.CutPrefix(gitFile(gitDir, "HEAD", "ref: "), "refs/heads/")
			if branch == ".invalid" { // the references are in a reftable
				branch = ""
			}
			return cmp.Or(mainFolder(gitDir), folderName(root)), branch
		}
	}
	return folderName(dir), ""
}

// gitDirectory returns the git directory of a work tree's root, or "".
func gitDirectory(root string) string {
	if info, err := os.Stat(filepath.Join(root, ".git")); err == nil && info.IsDir() {
		return filepath.Join(root, ".git")
	}
	return gitPath(root, ".git", "gitdir: ")
}

// mainFolder returns the name of the repository that a linked worktree belongs
// to, or "" for any other git directory.
func mainFolder(gitDir string) string {
	common := gitPath(gitDir, "commondir", "")
	if strings.HasPrefix(folderName(common), ".") { // such as shop/.git or shop/.bare
		common = filepath.Dir(common)
	}
	return strings.TrimSuffix(folderName(common), ".git")
}

// gitPath is gitFile for a file that holds a path, which may be relative to dir.
func gitPath(dir, name, prefix string) string {
	path := gitFile(dir, name, prefix)
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// gitFile returns what follows prefix in a small regular file, or "".
func gitFile(dir, name, prefix string) (value string) {
	path := filepath.Join(dir, name)
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	_ = client.ReadFile(path, maxGitFileBytes, func(text []byte) error { // an unreadable file names nothing
		if rest, found := strings.CutPrefix(string(text), prefix); found {
			value = strings.TrimSpace(rest)
		}
		return nil
	})
	return value
}

// folderName returns the last element of a path, or "" for a root.
func folderName(dir string) string {
	if filepath.Dir(dir) == dir || dir == "" {
		return ""
	}
	return filepath.Base(dir)
}
