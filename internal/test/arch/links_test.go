package arch

import (
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	fencedBlock = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	headingLine = regexp.MustCompile(`(?m)^#{1,6} +(.*\S)`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN_ -]`)
	// linkTarget matches inline links, link definitions and HTML attributes.
	linkTarget = regexp.MustCompile(`(?m)(?:\]\(|^\[[^\]^]+\]: +|\b(?:src|href)=")([^)"\s]+)`)
)

// anchorsIn returns the anchors that GitHub generates for a page's headings.
func anchorsIn(markdown string) []string {
	var anchors []string
	for _, m := range headingLine.FindAllStringSubmatch(fencedBlock.ReplaceAllString(markdown, ""), -1) {
		title := strings.ToLower(inLink.ReplaceAllString(m[1], ""))
		base := strings.ReplaceAll(notInAnchor.ReplaceAllString(title, ""), " ", "-")
		anchor := base
		for n := 1; slices.Contains(anchors, anchor); n++ {
			anchor = fmt.Sprintf("%s-%d", base, n)
		}
		anchors = append(anchors, anchor)
	}
	return anchors
}

// resolves reports whether a link on a page leads to an existing file and
// heading. Links to other sites are not checked.
func resolves(tree fs.FS, page, link string) bool {
	u, err := url.Parse(link)
	if err != nil || u.IsAbs() {
		return err == nil
	}
	if u.Path != "" {
		page = path.Join(path.Dir(page), u.Path)
	}
	if u.Fragment == "" || path.Ext(page) != ".md" {
		_, err := fs.Stat(tree, page)
		return err == nil
	}
	text, err := fs.ReadFile(tree, page)
	return err == nil && slices.Contains(anchorsIn(string(text)), u.Fragment)
}

// brokenLinks returns the links outside code that do not resolve.
func brokenLinks(t *testing.T, tree fs.FS, page string) []string {
	t.Helper()
	text, err := fs.ReadFile(tree, page)
	if err != nil {
		t.Fatal(err)
	}
	text = inBackticks.ReplaceAll(fencedBlock.ReplaceAll(text, nil), nil)
	var broken []string
	for _, m := range linkTarget.FindAllStringSubmatch(string(text), -1) {
		if !resolves(tree, page, m[1]) {
			broken = append(broken, m[1])
		}
	}
	return broken
}

func TestLinksResolve(t *testing.T) {
	dir := root(t)
	readmes := []string{"bench/README.md", "bench/baseline/README.md", "bench/rivals/README.md", "profiles/README.md"}
	for _, page := range append(documents(t, dir), readmes...) {
		for _, link := range brokenLinks(t, os.DirFS(dir), page) {
			t.Errorf("%s links to %s, which does not exist", page, link)
		}
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	f := func(markdown string, want ...string) {
		t.Helper()
		tree := fstest.MapFS{
			"docs/a.md": {Data: []byte(markdown)},
			"b.md":      {Data: []byte("# `GET /x_y`: aep-0.1\n## Twice\n## Twice\n```sh\n# comment\n```\n")},
		}
		if got := brokenLinks(t, tree, "docs/a.md"); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", markdown, got, want)
		}
	}
	f("[a](../b.md#get-x_y-aep-01) [b](../b.md#twice-1) [c](../docs/) [d](https://example.com/#x)")
	f("`[a](none)`\n```js\nf[0](none)\n```\n")
	f("# Here\n[a](#here) [b](#there)", "#there")
	f("[`a`](b.md) [b](../b.md#comment) [c](../b.md#twice-2)", "b.md", "../b.md#comment", "../b.md#twice-2")
	f("![a](a.svg \"title\") <img src=\"b.svg\">\n[c]: c.md", "a.svg", "b.svg", "c.md")
}
