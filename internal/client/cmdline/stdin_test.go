package cmdline

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
)

// Standard input is read as it comes, and a signal ends it while nothing comes.
func TestStoppable(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	in, out := io.Pipe()
	defer out.Close()
	s := &stoppable{ctx: ctx, in: in, done: make(chan ioResult, 1)}
	go func() { _, _ = io.WriteString(out, "hello") }()
	b := make([]byte, 5)
	if _, err := io.ReadFull(s, b); err != nil || string(b) != "hello" {
		t.Fatalf("%q, %v", b, err)
	}
	ended := make(chan error, 1)
	go func() {
		_, err := s.Read(b)
		ended <- err
	}()
	stop()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if n, err := s.Read(b); n != 0 || !errors.Is(err, context.Canceled) {
		t.Error(n, err)
	}
	long := strings.Repeat("x", 3*StdinBytes+1)
	s = &stoppable{ctx: t.Context(), in: strings.NewReader(long), done: make(chan ioResult, 1)}
	if text, err := io.ReadAll(s); err != nil || string(text) != long {
		t.Errorf("%d bytes, %v", len(text), err)
	}
}
