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

	keepsGODEBUG bool // a hook inherits the variable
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

// These run a program without the user's GODEBUG. If that has a setting which Go has
// removed, the runtime exits with 2 before main, and tools take 2 for a refusal.
// PowerShell's has no "$", which Gemini CLI and Qwen Code expand in their settings.
const (
	clearInPOSIX      = "GODEBUG= "
	clearAsStatement  = "export GODEBUG=; " // fish ignores an assignment in front of exec
	clearInPowerShell = "Remove-Item Env:GODEBUG -ErrorAction Ignore; "
)

// clearing returns the start of a hook's command line, given the one for a POSIX shell.
func (s shell) clearing(posix string) string {
	switch {
	case s.keepsGODEBUG:
		return ""
	case s.powerShell:
		return clearInPowerShell
	}
	return posix
}

// hookLine returns the command line of a hook that runs words.
func (s shell) hookLine(words ...string) string {
	// Other tools run a line for Git Bash in PowerShell, which gets past only a statement of its own.
	if s.windows {
		return s.clearing(clearAsStatement) + s.line(words...)
	}
	return s.clearing(clearInPOSIX) + s.line(words...)
}

// guardedLine is like hookLine, but exits with 0 if the program is missing. Otherwise
// the exit code is the program's (R2021).
func (s shell) guardedLine(words ...string) string {
	start := s.clearing(clearAsStatement)
	program := strings.TrimPrefix(s.line(words[0]), "& ")
	if s.powerShell {
		return start + "if (-not (Test-Path -LiteralPath " + program + ")) { exit 0 }; " + s.line(words...) + passExitCode
	}
	return start + "test -x " + program + " || exit 0; exec " + s.line(words...)
}

// wordPattern matches one word of either shell.
const wordPattern = `('[^']*'|"[^"]*"|\\.|[^\s'";&|<>])+`

// cutClearing returns a command line without the start that clears GODEBUG, and
// reports whether it had one.
func cutClearing(command string) (rest string, found bool) {
	for _, start := range []string{clearInPOSIX, clearAsStatement, clearInPowerShell} {
		if rest, found = strings.CutPrefix(command, start); found {
			break
		}
	}
	return rest, found
}

// unguarded returns a command line without what hookLine and guardedLine add.
func unguarded(command string) string {
	command, _ = cutClearing(command)
	if !strings.Contains(command, "exit") {
		return command // saves compiling the pattern
	}
	guard := regexp.MustCompile(`^(test -x ` + wordPattern + ` \|\| exit 0; exec |if \(-not \(Test-Path -LiteralPath ` + wordPattern + `\)\) \{ exit 0 \}; )`)
	return strings.TrimSuffix(guard.ReplaceAllString(command, ""), passExitCode)
}
