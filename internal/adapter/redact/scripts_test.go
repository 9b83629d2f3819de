package redact

import (
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
)

var (
	// These say, apart from the rules, which replacements are plainly right.
	plainAddress = regexp.MustCompile(`^[\w.+-]*@[\w.-]+\.\w+`)
	plainName    = regexp.MustCompile(`(?i)(?:token|pass|secret|key|authorization)\w*(?: ?[=:] ?| )$`)
	plainValue   = regexp.MustCompile(`^["']?(?:Bearer )?[a-zA-Z][\w$-]+["']?$`)

	// neverPrivate is a list of numbers, a variable or a file's content.
	neverPrivate = regexp.MustCompile(`^(?:\d+(?: \d+)+|"?\$(?:[1-9]|[A-Z_]+|\{\w+\}|\(cat [\w./]+\))"?)$`)
	shellScript  = regexp.MustCompile(`^#! ?/(?:usr/)?bin/(?:env )?(?:ba|da)?sh\b`)
)

// commandsOf returns the distinct lines of scripts, without their comments.
func commandsOf(scripts []string) []string {
	distinct := map[string]bool{}
	for _, script := range scripts {
		for line := range strings.Lines(strings.ToValidUTF8(script, "")) {
			line = strings.TrimSpace(line)
			if line != "" && line[0] != '#' {
				distinct[line] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(distinct))
}

// readFiles returns the readable files under root that match a pattern and whose
// first bytes are accepted.
func readFiles(root, patterns string, accept func(head []byte) bool) (texts []string) {
	const headBytes, maxBytes = 64, 256 << 10
	for pattern := range strings.FieldsSeq(patterns) {
		paths, _ := filepath.Glob(filepath.Join(root, pattern))
		for _, path := range paths {
			f, err := os.Open(path)
			if err != nil {
				continue
			}
			head, _ := io.ReadAll(io.LimitReader(f, headBytes))
			if accept(head) {
				rest, _ := io.ReadAll(io.LimitReader(f, maxBytes))
				texts = append(texts, string(head)+string(rest))
			}
			_ = f.Close()
		}
	}
	return texts
}

// doubtfulChanges redacts commands and returns the replacements that are not
// plainly right, in their commands.
func doubtfulChanges(t *testing.T, commands []string) (doubtful []string) {
	r := New(Options{})
	for _, s := range commands {
		matches, end := r.search(s, maxTextBytes, command)
		for _, m := range matches {
			before, hidden, after := s[:m.start], s[m.start:min(m.end, end)], s[min(m.end, end):]
			switch {
			case neverPrivate.MatchString(hidden) && !strings.HasSuffix(before, "'"):
				t.Errorf("%q is hidden in: %s", hidden, s)
			case m.class == pii && plainAddress.MatchString(hidden+after):
			case m.class == secret && plainName.MatchString(before) && plainValue.MatchString(hidden):
			default:
				doubtful = append(doubtful, before+"«"+hidden+"»"+after)
			}
		}
	}
	t.Logf("%d commands, %d doubtful replacements", len(commands), len(doubtful))
	return doubtful
}

// R2062, R2063
func TestOwnScriptsKeepWhatMustBeJudged(t *testing.T) {
	root, all := filepath.Dir(manual.Path(t, "")), func([]byte) bool { return true }
	scripts := readFiles(root, "Makefile bench/bench.mk .github/workflows/*.yml docs/deploy/Dockerfile", all)
	for _, page := range readFiles(root, "*.md docs/*.md docs/*/*.md", all) {
		for _, example := range manual.Examples(page) {
			if example.Language == "sh" {
				scripts = append(scripts, example.Text)
			}
		}
	}
	commands := commandsOf(scripts)
	if len(commands) < 500 {
		t.Fatalf("found only %d commands", len(commands))
	}
	for _, change := range doubtfulChanges(t, commands) {
		t.Error(change)
	}
}

// Each machine has other scripts, and a few of their values cannot be told from
// a password, so only the share of those is limited. -v lists them.
//
// R2062, R2063
func TestDebianScriptsKeepWhatMustBeJudged(t *testing.T) {
	const minCommands, commandsPerDoubt = 2000, 200
	if _, err := os.Stat("/etc/debian_version"); err != nil {
		t.Skip("needs the scripts of Debian or a system derived from it")
	}
	commands := commandsOf(readFiles("/", "var/lib/dpkg/info/*inst var/lib/dpkg/info/*rm usr/bin/* usr/sbin/*", shellScript.Match))
	if len(commands) < minCommands {
		t.Skipf("needs %d commands, and this system's scripts have %d", minCommands, len(commands))
	}
	doubtful := doubtfulChanges(t, commands)
	t.Log(strings.Join(doubtful, "\n"))
	if len(doubtful) > len(commands)/commandsPerDoubt {
		t.Errorf("more than 1 in %d commands has a doubtful replacement", commandsPerDoubt)
	}
}
