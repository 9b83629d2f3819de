package webui

import (
	"embed"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-relay/sluice/internal/lib/webkit"
)

//go:embed index.html assets
var files embed.FS

var (
	page = sync.OnceValue(func() *webkit.Page { return webkit.Load(files) })
	site = sync.OnceValue(func() *webkit.Site { return webkit.NewSite(page(), "assets") })
)

// Wanted reports whether a request for "/" asks for HTML, as browsers do.
func Wanted(r *http.Request) bool {
	return strings.Contains(r.Header.Get("Accept"), "text/html")
}

// Paths returns the URL paths of the page's files, with and without the hash.
func Paths() []string { return slices.Collect(maps.Keys(site().Files)) }

// Serve answers a request for "/" or for one of [Paths].
func Serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	f := site().Files[r.URL.Path]
	if r.URL.Path == "/" {
		f = site().Index
	} else if f == nil {
		http.NotFound(w, r)
		return
	}
	status, fields, body := f.Answer([]byte(r.Header.Get("Accept-Encoding")), []byte(r.Header.Get("If-None-Match")))
	for _, field := range fields {
		h.Set(field.Name, field.Value)
	}
	if f == site().Index {
		h.Add("Vary", "Accept")
	}
	h.Set("Content-Security-Policy", webkit.Policy)
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	w.WriteHeader(status)
	_, _ = w.Write(body) // fails only for a 304, or if the client is gone
}
