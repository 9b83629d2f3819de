package install

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// shell writes and reads the command line of a hook.
type shell struct {
	powerShell bool // otherwise a POSIX shell
	windows    bool // paths have backslashes
}

// shell returns the shell that the tool runs its hooks with.
func (t *Target) shell() shell {
	return shell{powerShell: t.windows && (!t.Tool.Layout.GitBash || t.lacksGitBash), windows: t.windows}
}

// hasGitBash looks for bash where Claude Code does on Windows.
func hasGitBash(getenv func(string) string) bool {
	places := []string{getenv("CLAUDE_CODE_GIT_BASH_PATH"), `C:\Program Files\Git\bin\bash.exe`, `C:\Program Files (x86)\Git\bin\bash.exe`}
	if git := findProgram("git", getenv("PATH")); git != "" {
		places = append(places, filepath.Join(git, "..", "..", "bin", "bash.exe"))
	}
	return slices.ContainsFunc(places, exists)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// copilotFiles are the files of ours whose hooks Copilot CLI runs too. It denies a
// tool call if a hook fails.
var copilotFiles = []string{"/.claude/settings.local.json", "/.github/hooks/sluice.json", "/.copilot/hooks/sluice.json"}

func (t *Target) readByCopilot() bool {
	return slices.ContainsFunc(copilotFiles, func(name string) bool { return strings.HasSuffix(filepath.ToSlash(t.Path), name) })
}

// passExitCode ends a command line of PowerShell, which turns every other exit
// code than 0 into 1.
const passExitCode = "; exit $LASTEXITCODE"

// line returns the command line that runs words.
func (s shell) line(words ...string) string {
	plain := regexp.MustCompile(`^[\w./:-]+$`)
	var quoted []string
	for _, word := range words {
		if s.windows {
			word = strings.ReplaceAll(word, `\`, "/")
		}
		if !plain.MatchString(word) {
			word = s.quote(word)
		}
		quoted = append(quoted, word)
	}
	line := strings.Join(quoted, " ")
	if s.powerShell && line[0] == '\'' {
		return "& " + line // PowerShell takes a quoted program for a string
	}
	return line
}

func (s shell) quote(word string) string {
	if s.powerShell {
		return "'" + regexp.MustCompile(`['‘’‚‛]`).ReplaceAllString(word, "$0$0") + "'"
	}
	return "'" + strings.ReplaceAll(word, `'`, `'\''`) + "'"
}

// guardedLine is like line, but exits with 0 if the program is missing. Otherwise
// the exit code is the program's (R2021).
func (s shell) guardedLine(words ...string) string {
	program := strings.TrimPrefix(s.line(words[0]), "& ")
	if s.powerShell {
		return "if (-not (Test-Path -LiteralPath " + program + ")) { exit 0 }; " + s.line(words...) + passExitCode
	}
	return "test -x " + program + " || exit 0; exec " + s.line(words...)
}

// wordPattern matches one word of either shell.
const wordPattern = `('[^']*'|"[^"]*"|\\.|[^\s'";&|<>])+`

// unguarded returns a command line without what guardedLine adds.
func unguarded(command string) string {
	if !strings.Contains(command, "exit") {
		return command // saves compiling the pattern
	}
	guard := regexp.MustCompile(`^(test -x ` + wordPattern + ` \|\| exit 0; exec |if \(-not \(Test-Path -LiteralPath ` + wordPattern + `\)\) \{ exit 0 \}; )`)
	return strings.TrimSuffix(guard.ReplaceAllString(command, ""), passExitCode)
}
