package cmdline

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/urfave/cli/v3"
)

// Covers R2815.
func TestBackupGivesUpOnAStalledReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unread, stdout := io.Pipe()
		defer unread.Close()
		e := &Env{Stdout: stdout, Stderr: io.Discard}
		err := e.BackUpToStdout(t.Context(), &cli.Command{}, strings.NewReader("pages").WriteTo)
		if err == nil || !strings.Contains(err.Error(), "incomplete: its reader has taken nothing for 1m") {
			t.Errorf("got %v", err)
		}
	})
}
