package webkit

import (
	"embed"
	"io/fs"
	"os"
	"path"
	"path/filepath"
)

//go:embed assets
var shared embed.FS

// Policy is the Content-Security-Policy of a page and its files. 'self' includes
// WebSockets to the page's own host and port.
const Policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"manifest-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// contentTypes replaces package mime, whose answers depend on the system.
var contentTypes = map[string]string{
	".html":        "text/html; charset=utf-8",
	".css":         "text/css; charset=utf-8",
	".mjs":         "text/javascript; charset=utf-8",
	".js":          "text/javascript; charset=utf-8",
	".svg":         "image/svg+xml",
	".png":         "image/png",
	".webmanifest": "application/manifest+json",
}

// File is a file of a page.
type File struct {
	ContentType string
	Body        []byte // shared, immutable
}

// Page is a document and the files that it loads.
type Page struct {
	Index  File
	Assets map[string]File // by name, without a directory
}

// Load reads index.html and assets/ from own, and adds the shared assets. It
// panics if a file has an unknown type or hides a shared one, which any test of
// the page reveals.
func Load(own embed.FS) *Page {
	p := &Page{Index: read(own, "index.html"), Assets: map[string]File{}}
	for _, files := range []embed.FS{shared, own} {
		names, _ := fs.Glob(files, "assets/*") // the pattern is valid
		for _, name := range names {
			if _, taken := p.Assets[path.Base(name)]; taken {
				panic("webkit: " + name + " hides a shared file")
			}
			p.Assets[path.Base(name)] = read(files, name)
		}
	}
	return p
}

func read(files embed.FS, name string) File {
	body, err := files.ReadFile(name)
	contentType := contentTypes[path.Ext(name)]
	if err != nil || contentType == "" {
		panic("webkit: " + name + " is not a file of a known type")
	}
	return File{contentType, body}
}

// Write copies the assets into a new directory, as a browser sees them.
func (p *Page) Write(dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for name, f := range p.Assets {
		if err := os.WriteFile(filepath.Join(dir, name), f.Body, 0o600); err != nil {
			return err
		}
	}
	return nil
}
