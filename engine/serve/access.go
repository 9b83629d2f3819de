package serve

import (
	"time"

	"github.com/sluice-relay/sluice/codec/http1"
)

// accessRecord keeps what the access log needs after the head is gone. It omits
// the query, which may hold a token (R15).
type accessRecord struct {
	method, path string
	at           time.Time
}

// recordAccess fills in the accessRecord if the access log is enabled.
func (x *Exchange) recordAccess(h *http1.Head) {
	if x.conn.w.cfg.AccessLog {
		x.access = &accessRecord{string(h.Method), string(h.Path), x.Now()}
	}
}

// countResponse counts a response, and keeps an example of it if it is a refusal.
// detail must not quote the client's input.
func (c *Conn) countResponse(route *Route, status int, detail string) {
	if label := route.count(status); status >= 400 {
		c.noteRefusal(label, detail)
	}
}

// responding counts and logs a request when its response starts.
func (x *Exchange) responding(status, bodyBytes int) {
	x.conn.countResponse(x.route, status, "")
	n := x.access
	if n == nil {
		return
	}
	x.access = nil
	w := x.conn.w
	if w.cfg.LogPath != nil {
		n.path = w.cfg.LogPath(n.path)
	}
	w.cfg.Log.Info("request", "method", n.method, "path", n.path, "status", status, "bytes", bodyBytes,
		"client", x.ClientAddr().String(), "took", w.loop.Now().Sub(n.at))
}
