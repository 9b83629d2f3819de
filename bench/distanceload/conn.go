package distanceload

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
)

// conn is a connection whose answers are read by lines.
type conn struct {
	*net.TCPConn
	input *bufio.Reader
}

// dial opens a connection, which the end of ctx closes.
func dial(ctx context.Context, addr string) (conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return conn{}, err
	}
	context.AfterFunc(ctx, func() { _ = c.Close() })
	return conn{c.(*net.TCPConn), bufio.NewReader(c)}, nil
}

// await returns the next line that begins with prefix. It is valid until the next read.
func (c conn) await(prefix string) ([]byte, error) {
	var skipped []byte
	for {
		line, err := c.input.ReadSlice('\n')
		if err != nil {
			return nil, fmt.Errorf("no %q after %.200q: %w", prefix, skipped, err)
		}
		if bytes.HasPrefix(line, []byte(prefix)) {
			return line, nil
		}
		skipped = append(skipped[:0], line...)
	}
}
