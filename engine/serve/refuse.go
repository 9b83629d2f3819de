package serve

import (
	"errors"

	"github.com/sluice-relay/sluice/codec/http1"
)

// refuseError answers what is no HTTP and closes.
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
	answered := false
	refusal := c.w.refusalOf(nil)
	if x := c.x; x != nil {
		answered, refusal = x.responded, x.refusal
		c.x = nil
		x.lost()
		c.w.freeExchange(x)
	}
	if !answered {
		c.sendRefusal(refusal, status, reason)
	}
	c.closeAfterFlush()
	c.afterWrite()
}

// refusalOf asks Config.Refusals, and is textRefusal where nobody says otherwise.
func (w *Worker) refusalOf(path []byte) Refusal {
	if f := w.cfg.Refusals; f != nil {
		if refusal := f(path); refusal != nil {
			return refusal
		}
	}
	return textRefusal
}

// sendRefusal sends the answer of a connection that is to be closed.
func (c *Conn) sendRefusal(refusal Refusal, status int, reason string) {
	res := refusal(status, reason)
	c.w.buf = http1.AppendResponse(c.w.buf[:0], &res, c.w.date())
	c.out.SendBorrowed(c.w.buf)
}

// refuse answers an exchange for the connection's reasons.
func (x *Exchange) refuse(status int, reason string) {
	res := x.refusal(status, reason)
	res.NoBody = x.Head != nil && string(x.Head.Method) == "HEAD"
	x.Respond(&res)
}

// textRefusal is a line of text.
func textRefusal(status int, reason string) http1.Response {
	res := http1.Response{Status: status, Fields: textFields, Body: append([]byte(reason), '\n')}
	if status == 429 || status == 503 {
		res.Fields = retryFields
	}
	return res
}

var retryFields = append([]http1.Field{{Name: "Retry-After", Value: "1"}}, textFields...)

var textFields = []http1.Field{{Name: "Content-Type", Value: "text/plain; charset=utf-8"}}
