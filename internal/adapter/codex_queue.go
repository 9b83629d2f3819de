package adapter

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// queueTimeout bounds "codex queue", which takes half a second.
const queueTimeout = 30 * time.Second

// queueInCodex gives an idle session of Codex a prompt. No shell reads the text,
// and "=" keeps it from being an option.
func queueInCodex(ctx context.Context, m hooks.Message) error {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "codex", "queue", "--thread="+m.Session, "--message="+m.Text)
	if extension := strings.ToLower(filepath.Ext(cmd.Path)); extension == ".cmd" || extension == ".bat" {
		return fmt.Errorf("%s is a batch file, whose shell would read the text: put codex.exe on the PATH", cmd.Path)
	}
	// Codex may start its daemon, whose agents would inherit the token.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "AEP_TOKEN=") })
	var output firstBytes
	cmd.Stderr, cmd.WaitDelay = &output, time.Second
	if err := cmd.Run(); err != nil && (cmd.ProcessState == nil || !cmd.ProcessState.Success()) {
		return fmt.Errorf("codex queue: %w: %s", err, termsafe.Printable(strings.TrimSpace(string(output)), maxOutputBytes))
	}
	return nil
}

const maxOutputBytes = 512

// firstBytes is a writer that keeps the first maxOutputBytes.
type firstBytes []byte

func (b *firstBytes) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), maxOutputBytes-len(*b))]...)
	return len(p), nil
}
