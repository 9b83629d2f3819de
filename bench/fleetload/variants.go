package fleetload

import (
	"fmt"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/server"
)

// The variants are the deployed relay as others run it. Each is compared with sluiceDelay.
const (
	sluiceSSE     = "sluice-sse"
	sluiceGzip    = "sluice-gzip"
	sluiceNoDelay = "sluice"

	// variantsLabel is the part that measures them.
	variantsLabel = "variants"
)

// undelayedRelay has no delay, in its settings or in a subscription.
func undelayedRelay(firstRate float64) contestant {
	return contestant{
		name: sluiceNoDelay, history: relayHistory,
		program: server.Relay(""), firstRate: firstRate, dialect: sluice{}, onRequest: true, isVariant: true,
	}
}

// followedRelay has consumers that follow as the public clients do.
func followedRelay() contestant {
	s := delayedRelay(delay, 4*commonRate)
	s.name = sluiceSSE
	s.dialect = followers{}
	s.signsTokens = true
	s.onRequest = true
	s.isVariant = true
	return s
}

// gzipRelay is followedRelay with the clients' option "compress".
func gzipRelay() contestant {
	s := followedRelay()
	s.name = sluiceGzip
	s.dialect = followers{mayCompress: true}
	return s
}

// followRequest is what engine/client sends. It names no delay, so the
// relay's applies, and no filter, so the token's does.
const followRequest = "GET /stream?%scursor=now&heartbeat_ms=5000 HTTP/1.1\r\n" +
	"Host: 127.0.0.1\r\n" +
	"User-Agent: Go-http-client/1.1\r\n" +
	"Accept: text/event-stream\r\n" +
	"Aep-Version: 0.1\r\n" +
	"Authorization: Bearer %s\r\n\r\n"

// followers is the relay's dialect with consumers that read over SSE, with a cursor.
type followers struct {
	sluice
	mayCompress bool // those ask for gzip that would offer compression on a WebSocket
}

func (f followers) greet(m *load.Member, r role, token string) {
	if r.part == publishes {
		f.sluice.greet(m, r, token)
		return
	}
	m.Kind = load.SSE
	option := ""
	if f.mayCompress && r.deflate != load.NoDeflate {
		option = "compress=1&"
		m.Deflate = load.CheckDeflated
	}
	m.Request = fmt.Appendf(nil, followRequest, option, token)
	m.Ready = "\nid: " // the opening has one only with a cursor
}
