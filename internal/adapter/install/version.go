package install

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

const maxVersionBytes = 4 << 10

// versionTimeout bounds the tool's answer to --version. Tests change it.
var versionTimeout = 5 * time.Second

// Version returns the version of the tool on the PATH, such as "2.1.358". It is
// "" if no hook depends on it, or if the tool does not tell it in time.
func (t *Target) Version(ctx context.Context, path string) string {
	versioned := slices.ContainsFunc(t.Tool.Hooks, func(h hooks.Hook) bool { return h.Since != "" })
	if program := findProgram(t.Tool.Program.Name, path); program != "" && versioned {
		return askVersion(ctx, program)
	}
	return ""
}

func askVersion(ctx context.Context, program string) string {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "--version")
	out, err := cmd.StdoutPipe()
	if err != nil || cmd.Start() != nil {
		return ""
	}
	context.AfterFunc(ctx, func() { _ = out.Close() }) // a child of the program may keep it open
	text, _ := io.ReadAll(io.LimitReader(out, maxVersionBytes))
	cancel()
	_ = cmd.Wait() // only the output counts
	return string(regexp.MustCompile(`(?m)^\d+\.\d+\.\d+`).Find(text))
}

// atLeast reports whether version is least or later. Any version, even an
// unknown one, is at least "".
func atLeast(version, least string) bool {
	return slices.Compare(versionNumbers(version), versionNumbers(least)) >= 0
}

func versionNumbers(version string) (numbers []int) {
	for _, digits := range regexp.MustCompile(`\d+`).FindAllString(version, 3) {
		n, _ := strconv.Atoi(digits) // an overflow gives the largest number
		numbers = append(numbers, n)
	}
	return numbers
}

// versionNotes names the hooks that a version does not get.
func (t *Target) versionNotes(e Endpoint) (notes []string) {
	version := e.Version
	found := "this is " + version
	if version == "" {
		found = fmt.Sprintf("%q gave no version", t.Tool.Program.Name+" --version")
	}
	for _, hook := range t.Tool.Hooks {
		if hook.Rewakes {
			hook.Name, hook.Optional = "background "+hook.Name, !e.AllowSay
		}
		if !hook.Optional && !atLeast(version, hook.Since) {
			notes = append(notes, fmt.Sprintf("Left out the %s hook: it needs %s %s, and %s. Install again once you have that version.",
				hook.Name, t.Tool.Title, hook.Since, found))
		}
	}
	return notes
}
