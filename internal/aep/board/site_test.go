package board_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"maps"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/board"
	"github.com/sluice-relay/sluice/internal/lib/webkit"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

var pageURL = regexp.MustCompile(`<(?:link|script|img)\b[^>]*\b(?:href|src)="([^"]*)"`)

// Covers R1140, R4220 and R4222. An absolute URL would miss a proxy's prefix.
func TestPageNamesItsFilesCompressedAndImmutable(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t)
	page := f.Do(t, "GET", f.Request("GET", "/", browser))
	sent := map[string]int{}
	for _, m := range pageURL.FindAllStringSubmatch(string(page.Body), -1) {
		r := f.Do(t, "GET", f.Request("GET", "/"+m[1], "Accept-Encoding: br, gzip"))
		name, isHashed := strings.CutPrefix(m[1], "board/"+board.Site().Hash+"/")
		name = strings.TrimPrefix(name, "board/")
		keepsAddress := name == "manifest.webmanifest" || name == "icon-192.png"
		isKept := strings.Contains(r.Header.Get("Cache-Control"), "immutable")
		if r.Status != 200 || isHashed == keepsAddress || isKept != isHashed || r.Header.Get("Vary") != "Accept-Encoding" {
			t.Fatalf("%s: %s", m[1], r.Head)
		}
		body := r.Body
		if r.Header.Get("Content-Encoding") == "gzip" {
			unzipped, err := gzip.NewReader(bytes.NewReader(body))
			fixture.NoError(t, err)
			body, err = io.ReadAll(unzipped)
			fixture.NoError(t, err)
		}
		if !bytes.Equal(body, board.Page().Assets[name].Body) {
			t.Errorf("%s has other content", m[1])
		}
		sent[name] = len(r.Head) + len(r.Body)
	}
	total := 0
	for _, size := range sent {
		total += size
	}
	if total > 230_000 || sent["client.mjs"] > 0 || sent["digest.mjs"] == 0 {
		t.Errorf("a first load takes %d bytes: %v", total, sent)
	}
}

// Covers R1141, R2770 and R4222.
func TestEachEncodingHasItsOwnValidator(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	for _, path := range []string{"/", "/board/worker.js", "/client.mjs"} {
		plain := f.Do(t, "GET", f.Request("GET", path, browser, "Accept-Encoding: gzip;q=0"))
		zipped := f.Do(t, "GET", f.Request("GET", path, browser, "Accept-Encoding: gzip"))
		if plain.Header.Get("Content-Encoding") != "" || len(zipped.Body) >= len(plain.Body) {
			t.Errorf("%s:\n%s\n%s", path, plain.Head, zipped.Head)
		}
		held := "If-None-Match: " + zipped.Header.Get("ETag")
		fixture.WantStatusText(t, path, f.Do(t, "GET", f.Request("GET", path, browser, held, "Accept-Encoding: gzip")), 304, "")
		fixture.WantStatusText(t, path, f.Do(t, "GET", f.Request("GET", path, browser, held)), 200, "")
	}
}

// Covers R4220 and R4221.
func TestAnotherVersionsFilesAreNotFound(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t)
	next := &webkit.Page{Index: board.Page().Index, Assets: maps.Clone(board.Page().Assets)}
	if hash := webkit.NewSite(next, "board").Hash; hash != board.Site().Hash {
		t.Fatalf("equal files have the hashes %s and %s", hash, board.Site().Hash)
	}
	next.Assets["runs.css"] = webkit.File{Body: []byte("p {}")}
	other := webkit.NewSite(next, "board").Hash
	for _, name := range []string{other + "/main.mjs", other + "/new.css", board.Site().Hash + "/none.mjs"} {
		r := f.Do(t, "GET", f.Request("GET", "/board/"+name))
		if r.Status != 404 || r.Header.Get("Cache-Control") != "no-store" {
			t.Errorf("%s: %s", name, r.Head)
		}
	}
}
