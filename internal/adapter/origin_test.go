package adapter

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

var codexProgram = hooks.Lookup("codex").Program

func TestToolsProcessIsRecognized(t *testing.T) {
	f := func(tool, line string, found, headless bool) {
		t.Helper()
		if args, ok := toolArgs(hooks.Lookup(tool).Program, strings.Fields(line)); ok != found || codexProgram.IsHeadless(args) != headless {
			t.Errorf("%s: arguments %q, found %v", line, args, ok)
		}
	}
	f("codex", "/opt/bin/codex app-server --listen unix://", true, false)
	f("codex", "codex exec -s read-only hello", true, true)
	f("codex", "codex.exe -m small --search --config=a=1 e hello", true, true)
	f("codex", "/opt/codex-x86_64-unknown-linux-musl review", true, true)
	f("codex", "codex --profile exec", true, false)
	f("codex", "/bin/sh /opt/bin/codex exec", true, true)
	f("codex", "/bin/sh -c codex exec", false, false)
	f("codex", "/bin/sh /home/ann/.codex/codex-hook.sh codex", false, false)
	f("codex", "timeout 5 sluice adapter hook codex", false, false)
	f("qwen-code", "node --expose-gc /lib/@qwen-code/qwen-code/cli.js", true, false)
	f("vscode", "/opt/code", false, false)
}

func TestClaudeCodeOrigin(t *testing.T) {
	pid := strconv.Itoa(os.Getpid())
	f := func(entry string, headless, embedded bool, status string) {
		t.Helper()
		env := map[string]string{"CLAUDE_PID": pid, "CLAUDE_CODE_ENTRYPOINT": entry, "CLAUDE_CONFIG_DIR": "/config"}
		got := FindOrigin("claude-code", func(name string) string { return env[name] })
		if got.Process.PID != os.Getpid() || got.Headless != headless || got.Embedded != embedded || got.StatusFile != status {
			t.Errorf("%s: %+v", entry, got)
		}
	}
	status, _ := filepath.Abs("/config/sessions/" + pid + ".json")
	f("cli", false, false, status)
	f("sdk-cli", true, false, "")
	f("sdk-ts", false, true, "")
}

func FuzzToolArgs(f *testing.F) {
	f.Add("node --flag /bin/codex -m x exec")
	f.Fuzz(func(t *testing.T, line string) {
		words := strings.Split(line, " ")
		if args, ok := toolArgs(codexProgram, words); len(args) >= len(words) || !ok && codexProgram.IsHeadless(args) {
			t.Errorf("arguments %q, found %v", args, ok)
		}
	})
}
