package hub

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"sync"

	"github.com/centrifugal/centrifuge"
	"github.com/gobwas/ws"
)

// joinedTransport sends each push as its own frame and each batch in one write.
// The library's handler would put a batch in one frame, which the bench
// protocol does not allow. Only the client's writer calls it, except for Close,
// which any goroutine may call.
type joinedTransport struct {
	conn net.Conn // immutable after construction
}

// frames holds the joined frames of one write.
var frames = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// maxPooledFrames is the largest buffer that is kept for another write.
const maxPooledFrames = 1 << 20

func (t *joinedTransport) Name() string                      { return "websocket" }
func (t *joinedTransport) AcceptProtocol() string            { return "h1" }
func (t *joinedTransport) Protocol() centrifuge.ProtocolType { return centrifuge.ProtocolTypeJSON }
func (t *joinedTransport) Unidirectional() bool              { return false }
func (t *joinedTransport) Emulation() bool                   { return false }
func (t *joinedTransport) DisabledPushFlags() uint64         { return centrifuge.PushFlagDisconnect }

func (t *joinedTransport) ProtocolVersion() centrifuge.ProtocolVersion {
	return centrifuge.ProtocolVersion2
}

func (t *joinedTransport) PingPongConfig() centrifuge.PingPongConfig { return noPings }

func (t *joinedTransport) Write(message []byte) error { return t.WriteMany(message) }

// WriteMany writes each message as a frame, all in one write.
func (t *joinedTransport) WriteMany(messages ...[]byte) error {
	b := frames.Get().(*bytes.Buffer)
	b.Reset()
	for _, m := range messages {
		_ = ws.WriteFrame(b, ws.NewTextFrame(m)) // writing to a Buffer cannot fail
	}
	_, err := t.conn.Write(b.Bytes())
	if b.Cap() <= maxPooledFrames {
		frames.Put(b)
	}
	return err
}

func (t *joinedTransport) Close(centrifuge.Disconnect) error { return t.conn.Close() }

// consumeJoined upgrades a consumer and reads its commands. The handler
// returns, so that net/http frees what belongs to the request.
func (h *Centrifuge) consumeJoined(w http.ResponseWriter, r *http.Request) {
	conn, _, _, err := ws.UpgradeHTTP(r, w)
	if err != nil {
		if conn != nil {
			_ = conn.Close()
		}
		return
	}
	go func() {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		client, leave, err := centrifuge.NewClient(ctx, h.node, &joinedTransport{conn: conn})
		if err != nil {
			_ = conn.Close()
			return
		}
		defer func() { _ = leave() }()
		_ = readClient(conn, func(text []byte) bool {
			return centrifuge.HandleReadFrame(client, bytes.NewReader(text), maxClientBytes)
		})
	}()
}
