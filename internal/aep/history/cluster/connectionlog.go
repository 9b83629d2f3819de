package cluster

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"regexp"
	"sync"
	"time"
)

const (
	// In a logPeriod, each message has at most maxLogLines, whatever their causes.
	logPeriod   = time.Minute
	maxLogLines = 16
	// maxEqualDisconnects lets the log show a rolling restart of NATS whole. Other causes are
	// logged once in a period.
	maxEqualDisconnects = 4
)

// incidental matches what differs between two reports of one cause: inboxes, ports and times.
var incidental = regexp.MustCompile(`_INBOX\.\S+|\d+`)

// connectionLog logs what happens to a connection, at a bounded rate (R4737). Any goroutine.
type connectionLog struct {
	logger *slog.Logger

	mu sync.Mutex
	// Guarded by mu.
	counts    map[string]map[string]int // lines in this period, by message and cause
	since     time.Time
	hasWarned bool // of a lost connection, since the last line about a new one
}

func (l *connectionLog) disconnected(err error) {
	l.noteWarning(l.warn("disconnected from NATS", "error", err.Error(), maxEqualDisconnects))
}

func (l *connectionLog) failed(err error) {
	cause := err.Error()
	// A full server says so in plain text, of which the TLS handshake keeps five bytes.
	if record, ok := errors.AsType[tls.RecordHeaderError](err); ok && string(record.RecordHeader[:]) == "-ERR " {
		cause = "NATS refuses before the TLS handshake: maximum connections exceeded, or its TLS connection_rate_limit"
	}
	l.noteWarning(l.warn("cannot reconnect to NATS; trying again", "error", cause, 1))
}

func (l *connectionLog) connected(server string) {
	l.mu.Lock()
	hasWarned := l.hasWarned
	l.hasWarned = false
	l.mu.Unlock()
	if hasWarned {
		l.logger.Info("reconnected to NATS", "server", server)
	}
}

func (l *connectionLog) denied(subject string) {
	l.warn("NATS refuses a subscription, so storing, delivery or commands may be slow or fail", "subject", subject, 1)
}

// deniedRecords names no subject, so that one line stands for all. A refused call names them.
func (l *connectionLog) deniedRecords(bucket string) {
	l.warn("the NATS user lacks permissions for kept questions, so this node refuses them", "bucket", bucket, 1)
}

func (l *connectionLog) reported(err error) {
	l.warn("NATS reported an error", "error", err.Error(), 1)
}

func (l *connectionLog) noteWarning(isLogged bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hasWarned = l.hasWarned || isLogged
}

// warn logs a line unless this period has had enough of its kind, and reports whether it did.
func (l *connectionLog) warn(message, key, cause string, maxEqual int) bool {
	if !l.admit(message, incidental.ReplaceAllString(cause, ""), maxEqual) {
		return false
	}
	l.logger.Warn(message, key, cause)
	return true
}

func (l *connectionLog) admit(message, kind string, maxEqual int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) >= logPeriod {
		l.counts = map[string]map[string]int{}
		l.since = time.Now()
	}
	if l.counts[message] == nil {
		l.counts[message] = map[string]int{}
	}
	counts := l.counts[message]
	lines := 0
	for _, n := range counts {
		lines += n
	}
	if counts[kind] >= maxEqual || lines >= maxLogLines {
		return false
	}
	counts[kind]++
	return true
}
