package cmdline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// backupStall is how long a backup waits for its reader. Meanwhile it holds a snapshot,
// and the write-ahead log of a running relay grows.
const backupStall = time.Minute

// BackUpToStdout gives write standard output for a database, and reports the result on
// standard error (R2815). The caller catches signals.
func (e *Env) BackUpToStdout(ctx context.Context, cmd *cli.Command, write func(io.Writer) (bytes int64, err error)) error {
	if Terminal(e.Stdout) != nil {
		return UsageError{Err: errors.New(`a terminal cannot take a database: redirect standard output, and run "kubectl exec" or "docker exec" without -t`)}
	}
	e.SurviveClosedStdout()
	bytes, err := write(impatientWriter{ctx, e.Stdout})
	if platform.BrokenPipe(err) {
		err = errors.New("its reader has closed standard output")
	}
	if err != nil {
		return fmt.Errorf("the backup is incomplete: %w", err)
	}
	fmt.Fprintf(e.Stderr, "%s: wrote %s to standard output\n", cmd.FullName(), units.RoundSize(bytes))
	return nil
}

// impatientWriter abandons a write when its context ends, or after backupStall.
// That write keeps its bytes, so do not use them or the writer after an error.
type impatientWriter struct {
	ctx context.Context
	out io.Writer
}

// Write implements io.Writer.
func (w impatientWriter) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	done := make(chan ioResult, 1)
	go func() {
		n, err := w.out.Write(p)
		done <- ioResult{n, err}
	}()
	select {
	case r := <-done:
		return r.n, r.err
	case <-w.ctx.Done():
		return 0, w.ctx.Err()
	case <-time.After(backupStall):
		return 0, fmt.Errorf("its reader has taken nothing for %v", units.FormatDuration(backupStall))
	}
}
