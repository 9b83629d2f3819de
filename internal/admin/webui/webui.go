package webui

import (
	"embed"
	"net/http"
	"strings"
	"sync"

	"github.com/sluice-relay/sluice/internal/lib/webkit"
)

//go:embed index.html assets
var files embed.FS

const assetsPrefix = "/assets/"

var page = sync.OnceValue(func() *webkit.Page { return webkit.Load(files) })

// Wanted reports whether a request for "/" asks for HTML, as browsers do.
func Wanted(r *http.Request) bool {
	return strings.Contains(r.Header.Get("Accept"), "text/html")
}

// Paths returns the URL paths of the files that the page loads.
func Paths() (paths []string) {
	for name := range page().Assets {
		paths = append(paths, assetsPrefix+name)
	}
	return paths
}

// Serve answers a request for "/" or for one of [Paths].
func Serve(w http.ResponseWriter, r *http.Request) {
	f, ok := page().Assets[strings.TrimPrefix(r.URL.Path, assetsPrefix)]
	if r.URL.Path == "/" {
		f = page().Index
	} else if !ok {
		http.NotFound(w, r)
		return
	}
	h := w.Header()
	h.Set("Content-Type", f.ContentType)
	h.Set("Content-Security-Policy", webkit.Policy)
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	_, _ = w.Write(f.Body) // fails only if the client is gone
}
