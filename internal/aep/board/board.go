package board

import (
	"crypto/sha256"
	"embed"
	"fmt"
	"sync"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/client/js"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/lib/webkit"
)

//go:embed index.html assets
var files embed.FS

const prefix = "/board/"

// Route names all of the page's files in the routing table and in metrics.
const Route = prefix + "{file}"

var routeName = []byte(Route)

// Page returns the board's files.
var Page = sync.OnceValue(func() *webkit.Page {
	p := webkit.Load(files)
	// A copy below the prefix, because a proxy may pass only that.
	p.Assets["client.mjs"] = webkit.File{ContentType: p.Assets["main.mjs"].ContentType, Body: []byte(js.Module())}
	return p
})

// Board serves the page.
type Board struct {
	index  *file
	assets map[string]*file // by URL path
}

// New returns a Board.
func New() *Board {
	b := &Board{index: newFile(Page().Index), assets: map[string]*file{}}
	b.index.fields = append(b.index.fields, http1.Field{Name: "Vary", Value: "Accept"})
	for name, f := range Page().Assets {
		b.assets[prefix+name] = newFile(f)
	}
	return b
}

// Resolve implements surface.Hooks.Resolve. It claims only the files that exist,
// so the rest of /board/ is free for other surfaces.
func (b *Board) Resolve(path []byte) []byte {
	if b.assets[string(path)] == nil {
		return nil
	}
	return routeName
}

// Serve implements surface.Hooks.Home.
func (b *Board) Serve(x *serve.Exchange) { b.index.serve(x) }

// ServeAsset answers a GET or HEAD of one of the page's files, and reports
// whether the request was one.
func (b *Board) ServeAsset(x *serve.Exchange) bool {
	if x.Head.RouteMethod() != "GET" {
		return false
	}
	f := b.assets[string(x.Head.Path)]
	if f != nil {
		f.serve(x)
	}
	return f != nil
}

// file is a prepared response.
type file struct {
	body   []byte
	etag   string
	fields []http1.Field
}

// newFile derives the validator from the content, so that it is the same on
// every node and changes with exactly those releases that change the file.
func newFile(f webkit.File) *file {
	sum := sha256.Sum256(f.Body)
	etag := fmt.Sprintf(`"%x"`, sum[:12])
	return &file{f.Body, etag, []http1.Field{
		{Name: "Content-Type", Value: f.ContentType},
		{Name: "ETag", Value: etag},
		{Name: "Cache-Control", Value: "no-cache"},
		{Name: "Content-Security-Policy", Value: webkit.Policy},
		{Name: "X-Frame-Options", Value: "DENY"},
		{Name: "X-Content-Type-Options", Value: "nosniff"},
		{Name: "Cross-Origin-Opener-Policy", Value: "same-origin"},
		{Name: "Cross-Origin-Resource-Policy", Value: "same-origin"},
		{Name: "Referrer-Policy", Value: "no-referrer"},
	}}
}

func (f *file) serve(x *serve.Exchange) {
	status := 200
	// A proxy that compresses makes the validator weak.
	if h := x.Head; h.Lists("If-None-Match", f.etag) || h.Lists("If-None-Match", "W/"+f.etag) {
		status = 304
	}
	x.Respond(&http1.Response{Status: status, Fields: f.fields, Body: f.body, KeepAlive: true})
}
