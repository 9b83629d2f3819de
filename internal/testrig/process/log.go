package process

import (
	"bytes"
	"slices"
	"strings"
	"sync"
)

const (
	// maxLines bounds both the problem lines and the tail kept from a log.
	maxLines = 200
	// maxLineBytes is where a longer line is cut.
	maxLineBytes = 64 << 10

	adminLine = `msg="admin listener" addr=`
)

// problemSigns mark error lines, panics and races.
var problemSigns = []string{"level=ERROR", "panic", "DATA RACE", "fatal error"}

// log keeps what matters of a process's output.
type log struct {
	mu sync.Mutex
	// guarded by mu
	problems []string
	tail     []string
	admin    string // the address of a relay's admin listener, once it is logged
}

func (l *log) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	isProblem := slices.ContainsFunc(problemSigns, func(sign string) bool { return strings.Contains(line, sign) })
	if isProblem && len(l.problems) < maxLines {
		l.problems = append(l.problems, line)
	}
	if _, addr, found := strings.Cut(line, adminLine); found {
		l.admin = strings.TrimSpace(addr)
	}
	l.tail = append(l.tail, line)
	if len(l.tail) > maxLines {
		l.tail = slices.Delete(l.tail, 0, maxLines/2)
	}
}

func (l *log) adminAddr() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.admin
}

// Problems returns the log lines so far that report an error, a panic or a
// race. No input may cause an error line (R14).
func (p *Process) Problems() []string {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	return slices.Clone(p.log.problems)
}

// Tail returns the last lines of the standard output and the standard error.
func (p *Process) Tail() string {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	return strings.Join(p.log.tail, "\n")
}

// lineWriter passes each line of one stream to take, without its newline. One
// goroutine uses it at a time.
type lineWriter struct {
	take func(line string)
	line []byte // the line that has not ended yet
}

func (w *lineWriter) Write(b []byte) (int, error) {
	for piece := range bytes.Lines(b) {
		text, ended := bytes.CutSuffix(piece, []byte("\n"))
		room := maxLineBytes - len(w.line)
		w.line = append(w.line, text[:min(len(text), room)]...)
		if ended {
			w.take(string(w.line))
			w.line = w.line[:0]
		}
	}
	return len(b), nil
}

// flush passes on a last line that has no newline.
func (w *lineWriter) flush() {
	if len(w.line) > 0 {
		w.take(string(w.line))
	}
}
