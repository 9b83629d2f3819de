package listing

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// Covers R60.
func TestPageIsBounded(t *testing.T) {
	if p := (page{limit: 5}); !p.add(make([]byte, maxQueryBytes+1)) || p.add([]byte("1")) || !p.more {
		t.Error("a page must take a large first element and then stop")
	}
}

func FuzzPageToken(f *testing.F) {
	f.Add(PageToken{cursor: history.Oldest, at: summary.Place{Batch: 1, Index: 2}, fleet: "blue"}.String())
	f.Fuzz(func(t *testing.T, text string) {
		if token, ok := ParsePageToken(text); ok && text != "" {
			if again, _ := ParsePageToken(token.String()); again != token {
				t.Errorf("%+v becomes %+v", token, again)
			}
		}
	})
}
