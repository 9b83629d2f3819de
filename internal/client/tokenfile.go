package client

import (
	"bytes"
	"cmp"
	"sync"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/watch"
)

// SecretFile is a token file whose first token may be replaced while a client runs.
type SecretFile struct {
	path string
	pick func(first string) string // returns the secret to use, or "" to keep the last

	mu   sync.Mutex
	last string
}

// NewSecretFile returns the file at path, which has held current.
func NewSecretFile(path, current string) *SecretFile {
	return &SecretFile{path: path, last: current, pick: func(first string) string { return first }}
}

// Read returns the file's first token. While the file is missing, invalid or
// half-written, as it is during a rewrite, it returns the previous one (R920).
func (f *SecretFile) Read() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	text, err := watch.Read(f.path)
	if err != nil {
		return f.last
	}
	if tokens, err := auth.ReadClientTokens(f.path, bytes.NewReader(text)); err == nil && !auth.EndsInsideLine(text, []byte(f.last)) {
		f.last = cmp.Or(f.pick(tokens[0]), f.last)
	}
	return f.last
}

// WithTokenFile returns the same relay, but each request and handshake reads its
// token from a file. An empty path changes nothing.
func (r *Relay) WithTokenFile(path string) *Relay {
	relay := *r
	if path != "" {
		relay.tokenFile = &SecretFile{path: path, last: r.Token, pick: r.tokenIn}
	}
	if r.publisher != nil {
		relay.publisher = r.publisher.WithTokenFile(path)
	}
	return &relay
}
