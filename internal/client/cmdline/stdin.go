package cmdline

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"
)

// StdinBytes is how much of standard input is read at once.
const StdinBytes = 64 << 10

// StoppableStdin returns standard input as a reader that ctx can interrupt while
// it blocks.
func StoppableStdin(ctx context.Context, cmd *cli.Command) io.Reader {
	return &stoppable{ctx: ctx, in: cmd.Root().Reader, done: make(chan ioResult, 1)}
}

// stoppable reads until its context ends. It then abandons a pending read and
// loses its bytes. One goroutine uses it.
type stoppable struct {
	ctx  context.Context
	in   io.Reader
	buf  [StdinBytes]byte // owned by the pending read
	done chan ioResult    // capacity 1
}

type ioResult struct {
	n   int
	err error
}

// Read implements io.Reader.
func (s *stoppable) Read(p []byte) (int, error) {
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	part := s.buf[:min(len(p), len(s.buf))]
	go func() {
		n, err := s.in.Read(part)
		s.done <- ioResult{n, err}
	}()
	select {
	case r := <-s.done:
		return copy(p, part[:r.n]), r.err
	case <-s.ctx.Done():
		return 0, s.ctx.Err()
	}
}
