package serve

import (
	"bytes"
	"errors"

	"github.com/sluice-relay/sluice/codec/deflate"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/fanout"
)

// errUpgradeBody refuses a handshake with a body, because the start of the
// frames would be ambiguous (RFC 9110 section 7.8).
var errUpgradeBody = errors.New("upgrade with a request body")

// UpgradeRequired is the reason to give in the 426 of a WebSocket route.
const UpgradeRequired = "this route is a WebSocket, but the request asks for no upgrade; " +
	"a proxy in front must forward the Upgrade and Connection headers"

// upgradeFields adapts the fields of a 426. Upgrade applies to one hop, so
// Connection must name it (RFC 9110 section 7.8). Behind a proxy it is omitted:
// nginx forwards it, which makes an HTTP/2 response malformed (RFC 9113 section
// 8.2.2).
func (x *Exchange) upgradeFields(fields []http1.Field) []http1.Field {
	switch {
	case x.proxied || fieldIndex(fields, "Upgrade") < 0:
		return withoutField(fields, "Upgrade")
	case !x.keepAlive:
		return withField(fields, "Connection", "Upgrade, close")
	case x.http10:
		return withField(fields, "Connection", "Upgrade, keep-alive")
	}
	return withField(fields, "Connection", "Upgrade")
}

// UpgradeOptions customises the response to a WebSocket handshake.
type UpgradeOptions struct {
	// Protocol chooses the subprotocol from the value of Sec-WebSocket-Protocol. A
	// nil function or an empty result selects none.
	Protocol func(offered []byte) string
	// Fields are added to the answer of a handshake that succeeds.
	Fields []http1.Field
	// Refuse responds to a failed handshake. The response must include field
	// unless its name is empty. If Refuse is nil, the response is plain text.
	Refuse func(x *Exchange, status int, why string, field http1.Field)
	// Whole refuses messages in fragments with wsframe.ErrFragmented.
	Whole bool
	// Deflate accepts permessage-deflate unless Config.Compress is off. The handler
	// gets inflated messages; Peer.Compression says what it may send.
	Deflate bool
}

// Upgrade finishes the WebSocket handshake (R300 to R302) and returns the peer,
// or answers with the handshake error, or 503 when the relay shuts down, and
// returns nil. It is called inside Handler.Serve.
func (x *Exchange) Upgrade(h SocketHandler, o UpgradeOptions) *Peer {
	if !x.Alive() {
		return nil
	}
	head := x.Head
	req := wsframe.UpgradeRequest{
		Method:     head.Method,
		Minor:      int(head.Minor),
		Upgrade:    joined(head, "Upgrade"),
		Connection: joined(head, "Connection"),
		Key:        joined(head, "Sec-WebSocket-Key"),
		Version:    joined(head, "Sec-WebSocket-Version"),
		Protocols:  joined(head, "Sec-WebSocket-Protocol"),
	}
	err := req.Check()
	if err == nil && x.length != 0 {
		err = errUpgradeBody
	}
	if err != nil {
		x.refuseUpgrade(err, o.Refuse)
		return nil
	}
	if x.refuseStopping() {
		return nil
	}
	c := x.conn
	c.w.stats.Upgrades++
	protocol := ""
	if o.Protocol != nil {
		protocol = o.Protocol(req.Protocols)
	}
	c.w.buf = wsframe.AppendSwitching(c.w.buf[:0], req.Key, protocol)
	extension, mode := "", deflate.None
	if o.Deflate && c.w.cfg.Compress != fanout.CompressOff {
		extension, mode = deflate.Negotiate(joined(head, "Sec-WebSocket-Extensions"))
	}
	if extension != "" {
		o.Fields = withField(o.Fields, "Sec-WebSocket-Extensions", extension)
	}
	if len(o.Fields) > 0 {
		c.w.buf = http1.AppendFields(c.w.buf[:len(c.w.buf)-len("\r\n")], o.Fields)
		c.w.buf = append(c.w.buf, "\r\n"...)
	}
	x.responding(101, 0)
	c.x = nil
	x.lost()
	c.w.freeExchange(x)
	c.dropParser()
	c.clearDeadline(dueBody)
	c.tr.StreamBuffers()
	c.socket = &socket{heardAt: c.w.instantAt(c.w.loop.Now()), whole: o.Whole, mode: mode, deflate: extension != ""}
	c.setPhase(phaseSocket)
	p := c.newPeer(h, false)
	p.compressSocket(mode)
	c.out.SendBorrowed(c.w.buf)
	return p
}

// joined returns a field's value, joining repeated fields with commas (RFC 9110
// section 5.3).
func joined(h *http1.Head, name string) []byte {
	if h.HeaderCount(name) < 2 {
		return h.Header(name)
	}
	return bytes.Join(h.Values(name), []byte(","))
}

func (x *Exchange) refuseUpgrade(err error, refuse func(*Exchange, int, string, http1.Field)) {
	status, field := 400, http1.Field{}
	if e, ok := errors.AsType[*wsframe.HandshakeError](err); ok {
		status = e.Status()
		field.Name, field.Value = e.Header()
	}
	if refuse != nil {
		refuse(x, status, err.Error(), field)
		return
	}
	res := http1.Response{Status: status, Fields: textFields, Body: append([]byte(err.Error()), '\n')}
	if field.Name != "" {
		res.Fields = append([]http1.Field{field}, textFields...)
	}
	x.Respond(&res)
}
