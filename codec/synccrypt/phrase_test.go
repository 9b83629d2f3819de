package synccrypt

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/blinklabs-io/go-bip39/wordlists"
)

// Every recovery phrase depends on the words and their order, so an update of
// the library must not change them. The digest is of the list with a line feed
// after each word.
func TestWordListIsPinned(t *testing.T) {
	const want = "2f5eed53a4727b4bf8880d8f3f199efc90e58503646d9ff8eff3a2ed3b24dbda"
	text := strings.Join(wordlists.English, "\n") + "\n"
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(text))); got != want {
		t.Errorf("%d words with SHA-256 %s, want %s", len(wordlists.English), got, want)
	}
}
