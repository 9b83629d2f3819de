package cmdline

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// commandLog is the queue in front of a process's standard error.
type commandLog struct {
	writer  *LogWriter
	used    atomic.Bool // the command has asked for writer
	stopped atomic.Bool // a signal has stopped the command
}

func newCommandLog(stderr io.Writer) *commandLog {
	return &commandLog{writer: NewLogWriter(stderr, func(lines int) {
		fmt.Fprintf(stderr, "sluice: %d log lines were dropped because stderr was not being read\n", lines)
	})}
}

// Log returns standard error for the log lines of a command that runs for long and
// prints no results. A stalled reader does not block it (R4690). Each write must be
// a whole line. Never use it in a hook or for a prompt.
func (e *Env) Log() io.Writer {
	if e.log == nil {
		return e.Stderr
	}
	if !e.log.used.Swap(true) {
		log.SetOutput(e.log.writer) // for the warning about a proxy variable
	}
	return e.log.writer
}

// Notices is [Env.Log] for a command that also writes to standard output. If both
// streams are one file, as after 2>&1, it returns Stderr: that reader stalls the
// command anyway, and a queued line could land in the middle of a result.
func (e *Env) Notices() io.Writer {
	if sameFile(e.Stdout, e.Stderr) {
		return e.Stderr
	}
	return e.Log()
}

func sameFile(a, b io.Writer) bool { return os.SameFile(statOf(a), statOf(b)) }

// statOf returns nil unless w is an open file.
func statOf(w io.Writer) os.FileInfo {
	f, ok := w.(*os.File)
	if !ok {
		return nil
	}
	info, _ := f.Stat() // nil after an error
	return info
}

// AwaitLog waits until the queued lines are written. Call it before writing to
// Stderr something that must follow them and must not be dropped.
func (e *Env) AwaitLog() {
	if e.log == nil {
		return
	}
	if drained := e.log.writer.pending(); drained != nil {
		<-drained
	}
}

// NoteSignal wraps the stop function of a context that a signal cancels, so that
// [Env.Run] learns of the signal even after [RunUntilStopped].
func (e *Env) NoteSignal(ctx context.Context, stop context.CancelFunc) context.CancelFunc {
	return sync.OnceFunc(func() {
		if e.log != nil && ctx.Err() != nil {
			e.log.stopped.Store(true)
		}
		stop()
	})
}

// endLog writes the queued lines and then calls report. After a signal it gives up
// on a stalled reader, because somebody is waiting for the process to end (R4691).
func (e *Env) endLog(interrupted bool, report func()) {
	if e.log == nil || !e.log.used.Load() {
		report()
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		e.AwaitLog()
		report()
	}()
	var timeout <-chan time.Time
	if interrupted || e.log.stopped.Load() {
		timeout = time.After(logExitWait)
	}
	select {
	case <-done:
	case <-timeout:
	}
}
