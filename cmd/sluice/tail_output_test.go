package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/follow"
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
	p := startProcess(t, "")
	defer func(d time.Duration) { quietAfter = d }(quietAfter)
	quietAfter = 0
	for command, want := range map[string]string{"tail": "--since all", "aepws tail": "--cursor start:0", "firehose tail": "--cursor 0"} {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		var stdout strings.Builder
		stderr := &cancelingWriter{cancel: cancel}
		code := (&app{stdout: &stdout, stderr: stderr}).main(ctx, strings.Fields("sluice "+command+" --url "+p.addr))
		if got := stderr.String(); code != exitOK || stdout.Len() > 0 || !strings.Contains(got, "waiting for") || !strings.Contains(got, want) {
			t.Errorf("%s: exit %d, stdout %q, stderr %q", command, code, &stdout, got)
		}
	}
}

func TestTailThatPrintedExplainsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stderr strings.Builder
		o := (&app{stdout: io.Discard, stderr: &stderr}).tailSink(&cli.Command{})
		for _, output := range []func(){func() { _ = o.Event(nil) }, func() { o.Notice(follow.Notice{}) }} {
			o.explainSilence(follow.Notice{}, "", false)
			output()
			time.Sleep(2 * quietAfter)
		}
		if strings.Contains(stderr.String(), "waiting") {
			t.Error(stderr.String())
		}
	})
}
