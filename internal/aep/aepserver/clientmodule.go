package aepserver

import (
	"sync"

	"github.com/sluice-relay/sluice/engine/client/js"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/webkit"
)

var clientModule = sync.OnceValue(func() *webkit.Resource {
	return webkit.NewResource(webkit.File{ContentType: "text/javascript; charset=utf-8", Body: []byte(js.Module())})
})

// serveClient lets a page of any origin import the JavaScript client (R2770).
func (*Surface) serveClient(x *serve.Exchange, _ *auth.Grant) {
	status, fields, body := clientModule().Answer(x.Head.Header("Accept-Encoding"), x.Head.Values("If-None-Match")...)
	respond(x, status, append(fields, corsField), body)
}
