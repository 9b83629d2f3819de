package aepserver_test

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R1222.
func TestTheConnectionsOwnRefusalsAreRetried(t *testing.T) {
	r := aeptest.NewRig(t, 100)
	const head = "POST /v1/logs HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-protobuf\r\nContent-Length: 200\r\n\r\n"
	stalled, large := r.Dial(), r.Dial()
	stalled.Send(head + "x")
	large.Send(head + strings.Repeat("x", 200))
	r.Pass(serve.BodyWindow + aeptest.Tick)
	busy := new(aepserver.Surface).Busy(&http1.Head{Method: []byte("POST"), Path: []byte("/v1/traces")}, "full")
	for _, w := range []*aeptest.Wire{stalled, large} {
		aeptest.WantInOrder(t, w.Text(), " 503 ", "application/x-protobuf", "Retry-After: 1", "\r\n\r\n\x08\x0e")
	}
	aeptest.WantInOrder(t, string(http1.AppendResponse(nil, busy, nil)), " 503 ", "Retry-After: 1", `{"code":14,"message":"full"}`)
}
