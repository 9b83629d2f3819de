package arch

import (
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// The most words that people are asked to read.
const (
	maxManualWords      = 12_000 // the pages directly in docs
	maxHandWrittenWords = 30_000 // all of docs, without contracts and generated text
)

// handWrittenWords counts the words of a page as "wc -w" does, up to the note
// that announces generated text.
func handWrittenWords(page string) int {
	for _, note := range []string{"This page is generated", "<!-- The rest is generated"} {
		page, _, _ = strings.Cut(page, note)
	}
	return len(strings.Fields(page))
}

// With -v, this test also prints the count of each page.
func TestDocumentsStayShort(t *testing.T) {
	dir := root(t)
	var manual, all int
	for _, page := range documents(t, dir) {
		if !within(page, "docs") || within(page, "docs/protocols") {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, page))
		if err != nil {
			t.Fatal(err)
		}
		words := handWrittenWords(string(text))
		t.Logf("%5d %s", words, page)
		all += words
		if path.Dir(page) == "docs" {
			manual += words
		}
	}
	t.Logf("%d words in the manual, %d in all", manual, all)
	if manual == 0 || manual > maxManualWords {
		t.Errorf("the manual has %d words, want 1 to %d: move details to docs/reference", manual, maxManualWords)
	}
	if all > maxHandWrittenWords {
		t.Errorf("the hand-written pages have %d words, want at most %d: link to what a contract or a generated page says", all, maxHandWrittenWords)
	}
}

func TestHandWrittenWords(t *testing.T) {
	for page, want := range map[string]int{
		"One two\nthree.\n": 3,
		"One two\n<!-- The rest is generated: x -->\nthree": 2,
		"One\n\nThis page is generated from x.\n\ntwo":      1,
	} {
		if got := handWrittenWords(page); got != want {
			t.Errorf("%q: got %d words, want %d", page, got, want)
		}
	}
}
