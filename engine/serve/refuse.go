package serve

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/loop"
)

const stoppingReason = "shutting down"

// JobsReason returns what to tell a client when Exchange.Go fails with err. Any
// goroutine.
func (w *Worker) JobsReason(err error) string {
	if !errors.Is(err, loop.ErrJobsFull) {
		return stoppingReason
	}
	return fmt.Sprintf("more than %d requests are waiting (fixed limit)", w.cfg.Jobs.MaxWaiting())
}

var offLoopScratch = sync.Pool{New: func() any { return http1.NewScratch() }}

// Unavailable returns the encoded response to a connection that no worker will
// serve: a 503, or what Busy answers. input is what the client has sent, which
// need not be a request. Any goroutine.
func (cfg *Config) Unavailable(input []byte, reason string) []byte {
	scratch := offLoopScratch.Get().(*http1.Scratch)
	defer offLoopScratch.Put(scratch)
	var parser http1.Parser
	var res http1.Response
	var path []byte
	if _, step, _, _ := parser.Feed(scratch, input); step == http1.GotHead {
		h := parser.Head()
		path = h.Path
		res = cfg.busyResponse(h, cfg.refusalOf(h.Path), 503, reason)
		res.NoBody = string(h.Method) == "HEAD"
		res.Fields = withNoStore(res.Fields, cfg.forbidsStoring(h))
	} else {
		res = cfg.refusalOf(nil).response(503, reason)
	}
	cfg.routeOf(path).count(res.Status)
	return http1.AppendResponse(nil, &res, nil)
}

// busyResponse returns the answer at a connection cap or during a shutdown. h is
// nil if the head is no longer known.
func (cfg *Config) busyResponse(h *http1.Head, refusal Refusal, status int, reason string) http1.Response {
	if cfg.Busy != nil && h != nil {
		if custom := cfg.Busy(h, reason); custom != nil {
			res := *custom
			res.KeepAlive = false
			return res
		}
	}
	return refusal.response(status, reason)
}

// response calls r and adds the fields that every refusal has. Any web page may
// read a refusal: it holds nothing but a reason.
func (r Refusal) response(status int, reason string) http1.Response {
	res := r(status, reason)
	res.Fields = withField(res.Fields, "Access-Control-Allow-Origin", "*")
	switch status {
	case 415: // RFC 9110 section 12.5.3
		res.Fields = withField(res.Fields, "Accept-Encoding", "gzip")
	case 429, 503:
		res.Fields = withField(res.Fields, "Retry-After", "1")
		res.Fields = withField(res.Fields, "Access-Control-Expose-Headers", "Retry-After")
	}
	return res
}

// withField returns fields, or a copy with the field added if it is missing.
func withField(fields []http1.Field, name, value string) []http1.Field {
	if fieldIndex(fields, name) >= 0 {
		return fields
	}
	return append(slices.Clip(fields), http1.Field{Name: name, Value: value})
}

// forbidsStoring reports whether Config.NoStore applies to a request.
func (cfg *Config) forbidsStoring(h *http1.Head) bool {
	return cfg.NoStore && h.RouteMethod() == "GET"
}

// withNoStore is withField for Config.NoStore, if that applies.
func withNoStore(fields []http1.Field, applies bool) []http1.Field {
	if !applies {
		return fields
	}
	return withField(fields, "Cache-Control", "no-store")
}

// withoutField returns fields, or a copy without the named field.
func withoutField(fields []http1.Field, name string) []http1.Field {
	if i := fieldIndex(fields, name); i >= 0 {
		return slices.Concat(fields[:i], fields[i+1:])
	}
	return fields
}

func fieldIndex(fields []http1.Field, name string) int {
	return slices.IndexFunc(fields, func(f http1.Field) bool { return strings.EqualFold(f.Name, name) })
}

// refuseSlow answers a request that missed a deadline. A shutdown shortens the
// deadlines, so it is the reason then.
func (c *Conn) refuseSlow(reason string) {
	if c.w.stopping {
		c.refuse(408, stoppingReason)
		return
	}
	c.refuse(408, reason+" (fixed limit)")
}

// refuseError responds to malformed HTTP and closes.
func (c *Conn) refuseError(err error) {
	var e *http1.Error
	if !errors.As(err, &e) {
		e = &http1.Error{Status: 400, Reason: "bad request"}
	}
	c.w.stats.Refused++
	c.refuse(e.Status, e.Reason)
}

// refuse answers with a status and closes. An exchange whose answer was begun
// cannot be answered again; its connection is just closed.
func (c *Conn) refuse(status int, reason string) {
	if c.phase != phaseHTTP {
		return
	}
	var answered, isHead, noStore bool
	refusal, route := c.w.cfg.refusalOf(nil), c.w.cfg.routeOf(nil)
	if x := c.x; x != nil {
		answered = x.responded
		isHead = x.isHead
		noStore = x.noStore
		refusal = x.refusal
		route = x.route
		c.x = nil
		x.lost()
		c.w.freeExchange(x)
	}
	if !answered {
		res := refusal.response(status, reason)
		res.NoBody = isHead
		res.Fields = withNoStore(res.Fields, noStore)
		c.countResponse(route, res.Status, reason)
		c.w.buf = http1.AppendResponse(c.w.buf[:0], &res, c.w.date())
		c.out.SendBorrowed(c.w.buf)
	}
	c.closeAfterFlush()
	c.afterWrite()
}

// refusalOf returns the Refusal configured for path, or textRefusal.
func (cfg *Config) refusalOf(path []byte) Refusal {
	if f := cfg.Refusals; f != nil {
		if refusal := f(path); refusal != nil {
			return refusal
		}
	}
	return textRefusal
}

// refuse answers with a refusal that comes from this package, not from the
// handler.
func (x *Exchange) refuse(status int, reason string) {
	res := x.refusal.response(status, reason)
	x.Respond(&res)
}

// refuseBusy is refuse at a connection cap or during a shutdown.
func (x *Exchange) refuseBusy(status int, reason string) {
	res := x.conn.w.cfg.busyResponse(x.Head, x.refusal, status, reason)
	x.Respond(&res)
}

func textRefusal(status int, reason string) http1.Response {
	return http1.Response{Status: status, Fields: textFields, Body: append([]byte(reason), '\n')}
}

var textFields = []http1.Field{{Name: "Content-Type", Value: "text/plain; charset=utf-8"}}
