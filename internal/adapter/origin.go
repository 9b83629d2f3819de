package adapter

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/adapter/codexlink"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// maxAncestors allows for the shells between a tool and its hook.
const maxAncestors = 3

// FindOrigin describes the process of the tool whose hook runs this program.
func FindOrigin(tool string, getenv func(string) string) hooks.Origin {
	described := hooks.Lookup(tool)
	if described == nil {
		return hooks.Origin{}
	}
	program := described.Program
	if program.ClaudeVariables {
		return claudeOrigin(getenv)
	}
	for pid, n := os.Getppid(), 0; n < maxAncestors; n++ {
		p, err := platform.InspectProcess(pid)
		if err != nil {
			break
		}
		if args, ok := toolArgs(program, platform.ProcessArgs(pid)); ok {
			headless := program.IsHeadless != nil && program.IsHeadless(args)
			origin := hooks.Origin{Process: hooks.Process{PID: pid, Start: p.Start}, Headless: headless}
			if program.DaemonCommand != "" && !headless && slices.Contains(args, program.DaemonCommand) {
				origin.Daemon = codexSocket(getenv)
			}
			return origin
		}
		pid = p.Parent
	}
	return hooks.Origin{}
}

func codexSocket(getenv func(string) string) string {
	home, _ := os.UserHomeDir()
	dir, _ := filepath.Abs(cmp.Or(getenv("CODEX_HOME"), filepath.Join(cmp.Or(getenv("HOME"), home), ".codex")))
	return codexlink.SocketPath(dir)
}

func claudeOrigin(getenv func(string) string) (origin hooks.Origin) {
	entry := cmp.Or(getenv("CLAUDE_CODE_ENTRYPOINT"), "cli")
	origin.Headless = entry == "sdk-cli"
	origin.Embedded = entry != "cli" && !origin.Headless
	pid, err := strconv.Atoi(getenv("CLAUDE_PID"))
	if err != nil || pid <= 0 {
		return origin
	}
	if p, err := platform.InspectProcess(pid); err == nil {
		origin.Process = hooks.Process{PID: pid, Start: p.Start}
	}
	if home, _ := os.UserHomeDir(); entry == "cli" {
		dir := cmp.Or(getenv("CLAUDE_CONFIG_DIR"), filepath.Join(cmp.Or(getenv("HOME"), home), ".claude"))
		origin.StatusFile, _ = filepath.Abs(filepath.Join(dir, "sessions", strconv.Itoa(pid)+".json"))
	}
	return origin
}

// toolArgs returns the tool's arguments if a command line runs the tool, by
// itself or as an interpreter's script.
func toolArgs(program hooks.Program, line []string) ([]string, bool) {
	if program.Name == "" {
		return nil, false
	}
	for i, word := range line {
		if word == "-c" { // a shell's command follows
			break
		}
		if strings.HasPrefix(word, "-") {
			continue
		}
		word = filepath.ToSlash(word)
		inPath := func(part string) bool { return strings.Contains(word, part) }
		if strings.TrimSuffix(filepath.Base(word), ".exe") == program.Name || slices.ContainsFunc(program.Paths, inPath) {
			return line[i+1:], true
		}
		if i > 0 {
			break
		}
	}
	return nil, false
}
