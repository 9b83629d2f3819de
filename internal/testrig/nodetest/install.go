package nodetest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"
)

// clientsVariable names the directory of the installations. It is set by
// "make test-clients" and "make test-agents".
const clientsVariable = "SLUICE_CLIENTS"

// Packages are packages of npm that tests run, at pinned versions.
type Packages struct {
	// Example, if set, is a folder of docs/examples. All that its package.json
	// lists is installed.
	Example string
	// Names are further packages. One without a version, such as "ws", gets that
	// of .ci/js/package.json or of an example.
	Names []string
}

// installTime bounds the installation, which takes 20 s.
const installTime = 3 * time.Minute

// unreachable lists npm's error codes for an unreachable registry.
var unreachable = []string{
	"ENOTFOUND", "EAI_AGAIN", "EAI_FAIL", "ECONNREFUSED", "ECONNRESET", "ECONNABORTED", "EPIPE", "ETIMEDOUT", "ENETUNREACH",
	"EHOSTUNREACH", "ERR_SOCKET_TIMEOUT", "ERR_STREAM_PREMATURE_CLOSE", "FETCH_ERROR", "ENOTCACHED",
	"E408", "E429", "E500", "E502", "E503", "E504",
}

// Modules returns the node_modules directory, installing the packages on first
// use. It skips the test if the variable, Node, npm or the registry is
// unavailable. Any goroutine that may use t.
func (p Packages) Modules(t testing.TB) string {
	t.Helper()
	dir := os.Getenv(clientsVariable)
	if dir == "" {
		t.Skipf("%s is not set: run make test-clients", clientsVariable)
	}
	Need(t)
	root, err := repositoryRoot()
	if err != nil {
		t.Fatal(err)
	}
	plan, err := p.plan(os.DirFS(root))
	if err != nil {
		t.Fatal(err)
	}
	result := plan.installOnce(dir)
	if result.skip != "" {
		t.Skip(result.skip)
	}
	if result.err != nil {
		t.Fatal(result.err)
	}
	return result.modules
}

// installed is the result of an installation. Exactly one field is set.
type installed struct {
	modules string
	skip    string
	err     error
}

var (
	installing sync.Mutex
	done       = map[string]installed{} // keyed by home directory
)

func (p plan) installOnce(dir string) installed {
	installing.Lock()
	defer installing.Unlock()
	home := p.home(dir)
	result, ok := done[home]
	if !ok {
		result = p.install(dir, home)
		done[home] = result
	}
	return result
}

// home is the directory below dir that is named for the packages.
func (p plan) home(dir string) string {
	sum := sha256.Sum256([]byte(p.manifest + p.before))
	return filepath.Join(dir, hex.EncodeToString(sum[:8]))
}

// install installs the packages unless they are already present.
func (p plan) install(dir, home string) installed {
	if _, err := exec.LookPath("npm"); err != nil {
		return installed{skip: "npm is not installed"}
	}
	home, err := filepath.Abs(home)
	if err != nil {
		return installed{err: err}
	}
	if _, err := os.Stat(home); err == nil {
		return installed{modules: filepath.Join(home, "node_modules")}
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return installed{err: err}
	}
	// Rename when complete, so that an interrupted installation is never used.
	part, err := os.MkdirTemp(dir, "part-")
	if err != nil {
		return installed{err: err}
	}
	defer func() { _ = os.RemoveAll(part) }()
	if result := p.npm(part); result.skip != "" || result.err != nil {
		return result
	}
	if err := os.Rename(part, home); err != nil && !errors.Is(err, fs.ErrExist) { // or another process was first
		return installed{err: err}
	}
	return installed{modules: filepath.Join(home, "node_modules")}
}

// npm installs the packages in dir. No script of theirs is run.
func (p plan) npm(dir string) installed {
	if err := os.WriteFile(filepath.Join(dir, "package.json"), []byte(p.manifest), 0o644); err != nil {
		return installed{err: err}
	}
	ctx, cancel := context.WithTimeout(context.Background(), installTime)
	defer cancel()
	args := []string{
		"install", "--ignore-scripts", "--no-audit", "--no-fund", "--no-package-lock",
		"--before=" + p.before, "--fetch-retries=1", "--fetch-retry-mintimeout=1000", "--fetch-retry-maxtimeout=3000",
	}
	cmd := exec.CommandContext(ctx, "npm", args...)
	cmd.Dir = dir
	cmd.WaitDelay = 5 * time.Second
	output, err := cmd.CombinedOutput()
	switch {
	case err == nil:
		return installed{modules: filepath.Join(dir, "node_modules")}
	case ctx.Err() != nil:
		return installed{skip: "npm did not finish in time"}
	}
	if code := npmCode(output); slices.Contains(unreachable, code) {
		return installed{skip: "no registry for npm: " + code}
	}
	return installed{err: errors.New("npm install: " + err.Error() + "\n" + string(output))}
}

// npmCode returns the code that npm ended with, as in "npm error code E404".
func npmCode(output []byte) string {
	for line := range bytes.Lines(output) {
		fields := bytes.Fields(line)
		if len(fields) == 4 && string(fields[0]) == "npm" && string(fields[2]) == "code" {
			return string(fields[3])
		}
	}
	return ""
}
