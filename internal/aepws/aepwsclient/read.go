package aepwsclient

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/sluice-relay/sluice/internal/client/input"
)

// These bound a group, whose last line may exceed the bytes. One read of
// compressed input can yield far more.
const (
	groupLines = 256
	groupBytes = 64 << 10
)

// grouper gathers the lines that are there together, so that they can share a write and its
// packets. It passes them on before each read of the input, which may block, so no line
// waits for another. One goroutine.
type grouper struct {
	ctx    context.Context
	r      io.Reader
	groups chan<- []line
	group  []line
	bytes  int
}

// readLines sends r's lines to the channel until r or ctx ends.
func readLines(ctx context.Context, r io.Reader, groups chan<- []line) {
	defer close(groups)
	g := &grouper{ctx: ctx, r: r, groups: groups}
	defer g.flush()
	in := input.NewReader(g, maxLineBytes)
	for ctx.Err() == nil {
		rec, err := in.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		rec.Text, rec.Raw = bytes.Clone(rec.Text), nil
		g.group = append(g.group, line{rec, err})
		g.bytes += len(rec.Text)
		if err != nil {
			return
		}
		if len(g.group) >= groupLines || g.bytes >= groupBytes {
			g.flush()
		}
	}
}

// Read implements io.Reader.
func (g *grouper) Read(p []byte) (int, error) {
	g.flush()
	if err := g.ctx.Err(); err != nil {
		return 0, err
	}
	return g.r.Read(p)
}

func (g *grouper) flush() {
	if len(g.group) == 0 {
		return
	}
	select {
	case g.groups <- g.group:
	case <-g.ctx.Done():
	}
	g.group = nil
	g.bytes = 0
}
