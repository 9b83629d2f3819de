package cmdline

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// gatedWriter blocks until open is closed.
type gatedWriter struct {
	bytes.Buffer
	open chan struct{}
}

func (w *gatedWriter) Write(p []byte) (int, error) {
	<-w.open
	return w.Buffer.Write(p)
}

func TestLogWriterQueuesThenDropsForStalledReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lineBytes = 1 << 10
		out := &gatedWriter{open: make(chan struct{})}
		w := &LogWriter{out: out, onDrop: func(n int) { fmt.Fprintf(out, "dropped %d\n", n) }}
		var want bytes.Buffer
		began := time.Now()
		for i := range 1 + logQueueBytes/lineBytes { // the first one blocks in out
			fmt.Fprintf(io.MultiWriter(w, &want), "%*d\n", lineBytes-1, i)
		}
		for range 3 {
			fmt.Fprintln(w, "no room")
		}
		if waited := time.Since(began); waited != logWait {
			t.Errorf("the callers waited %v in all, want %v", waited, logWait)
		}
		close(out.open)
		time.Sleep(time.Second)
		fmt.Fprintln(w, "written before Write returns")
		want.WriteString("dropped 3\nwritten before Write returns\n")
		if got := out.String(); got != want.String() {
			t.Errorf("got %d bytes that end in %q, want %d", len(got), got[max(0, len(got)-60):], want.Len())
		}
	})
}

// slowWriter takes just too little time to count as stalled.
type slowWriter struct{ bytes.Buffer }

func (w *slowWriter) Write(p []byte) (int, error) {
	time.Sleep(logWait - time.Millisecond)
	return w.Buffer.Write(p)
}

func TestLogWriterBoundsTheWaitForSlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var want bytes.Buffer
		out := &slowWriter{}
		w := &LogWriter{out: out}
		began := time.Now()
		for i := range 1000 {
			fmt.Fprintln(io.MultiWriter(w, &want), i)
		}
		if waited := time.Since(began); waited > 2*logWait {
			t.Errorf("the callers waited %v in all", waited)
		}
		time.Sleep(time.Second)
		fmt.Fprintln(io.MultiWriter(w, &want), "written before Write returns")
		if out.String() != want.String() {
			t.Errorf("got %d bytes, want %d", out.Len(), want.Len())
		}
	})
}
