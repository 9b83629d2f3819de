package aep

import (
	"cmp"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// Capabilities is what varies in the `capabilities` object of the discovery document and
// of the relay's hello (R55, R56).
type Capabilities struct {
	Buffer    int           // events kept for each session
	Boot      string        // the id drawn at start
	May       []string      // the rights of the client's token (R642); nil to omit them
	Heartbeat time.Duration // the socket's interval (R3303); 0 for the default
}

// Append appends the object. With only a Buffer, "experimental" has only
// token_subprotocol, without which a page would put its token into a URL (R4841).
func (c Capabilities) Append(dst []byte) []byte {
	dst = append(dst, `{"filters":["attr-match"],"replay":{"buffer":`...)
	dst = strconv.AppendInt(dst, int64(c.Buffer), 10)
	dst = append(dst, `,"all":true},"capture":["none","metadata","redacted",`+
		`"full"],"control":{"accepts":[]},"roster":{}`...)
	if c.Boot == "" && c.May == nil && c.Heartbeat == 0 {
		return append(dst, `,"experimental":{"token_subprotocol":true}}`...)
	}
	dst = append(dst, `,"experimental":{"boot":`...)
	dst = rawjson.AppendQuoted(dst, c.Boot)
	dst = append(dst, `,"cursor":true,"kept_questions":true,"release":true,"token_subprotocol":true`...)
	if c.May != nil {
		dst = appendStrings(append(dst, `,"may":`...), c.May)
	}
	dst = append(dst, `,"`+Heartbeat+`":`...)
	dst = strconv.AppendInt(dst, cmp.Or(c.Heartbeat, MaxHeartbeat).Milliseconds(), 10)
	return append(dst, "}}"...)
}
