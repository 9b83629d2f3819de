package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// cancelingWriter cancels a context at the first write.
type cancelingWriter struct {
	strings.Builder
	cancel func()
}

func (w *cancelingWriter) Write(p []byte) (int, error) {
	w.cancel()
	return w.Builder.Write(p)
}

func TestTailsExplainAQuietRelay(t *testing.T) {
	p := cmdtest.Serve(t)
	defer func(d time.Duration) { cmdline.QuietAfter = d }(cmdline.QuietAfter)
	cmdline.QuietAfter = 0
	for command, want := range map[string]string{"tail": "--since all", "aepws tail": "--cursor start:0", "firehose tail": "--cursor 0"} {
		ctx, cancel := context.WithTimeout(t.Context(), poll.Patience)
		var stdout strings.Builder
		stderr := &cancelingWriter{cancel: cancel}
		code := sluice.RunIn(ctx, &cmdline.Env{Stdout: &stdout, Stderr: stderr}, strings.Fields(command+" --url "+p.Addr)...)
		if got := stderr.String(); code != cmdline.ExitOK || stdout.Len() > 0 || !strings.Contains(got, "waiting for") || !strings.Contains(got, want) {
			t.Errorf("%s: exit %d, stdout %q, stderr %q", command, code, &stdout, got)
		}
	}
}
