package relay

import (
	"bytes"
	"log/slog"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// loggedPathBytes bounds the path in a log line.
const loggedPathBytes = 128

// slashLog reports paths that are routes but for their slashes. A script that
// appends /events to an address with a trailing slash sees only an empty 404.
// Any goroutine.
type slashLog struct {
	log   *slog.Logger
	mask  func(path string) string // hides secrets
	lines limit.Log
}

func newSlashLog(log *slog.Logger, mask func(string) string) *slashLog {
	return &slashLog{log: log, mask: mask, lines: limit.Log{Count: 5, Interval: time.Minute}}
}

// check is for a request whose path matches none of t's routes.
func (l *slashLog) check(t *routeTable, x *serve.Exchange) {
	if !bytes.Contains(x.Head.Path, []byte("//")) && !bytes.HasSuffix(x.Head.Path, []byte("/")) {
		return
	}
	path := string(x.Head.Path)
	meant := "/" + strings.Join(strings.FieldsFunc(path, func(c rune) bool { return c == '/' }), "/")
	if t.find([]byte(meant)).isUnknown() {
		return
	}
	skipped, ok := l.lines.Allow(x.Now())
	if !ok {
		return
	}
	// An extra slash could hide a secret from the mask, so such a path loses them.
	if masked := l.mask(meant); masked != meant {
		path = masked
	}
	l.log.Warn("a path has extra slashes, so it matches no route", "path", path[:min(len(path), loggedPathBytes)],
		"client", x.ClientAddr().String(), "lines_left_out", skipped)
}
