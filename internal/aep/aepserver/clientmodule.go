package aepserver

import (
	"crypto/sha256"
	"fmt"
	"sync"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/client/js"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
)

// clientModule returns the JavaScript client and its validator, which depends
// only on the content and so is the same on every node.
var clientModule = sync.OnceValues(func() (body []byte, etag string) {
	body = []byte(js.Module())
	sum := sha256.Sum256(body)
	return body, fmt.Sprintf(`"%x"`, sum[:12])
})

// serveClient lets a page of any origin import the JavaScript client (R2770).
func (*Surface) serveClient(x *serve.Exchange, _ *auth.Grant) {
	body, etag := clientModule()
	status := 200
	// A proxy that compresses makes the validator weak.
	if h := x.Head; h.Lists("If-None-Match", etag) || h.Lists("If-None-Match", "W/"+etag) {
		status = 304
	}
	respond(x, status, []http1.Field{
		{Name: "Content-Type", Value: "text/javascript; charset=utf-8"},
		{Name: "ETag", Value: etag},
		{Name: "Cache-Control", Value: "no-cache"},
		{Name: "X-Content-Type-Options", Value: "nosniff"},
		corsField,
	}, body)
}
