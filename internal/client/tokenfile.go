package client

import (
	"sync"

	"github.com/sluice-relay/sluice/internal/auth"
)

// tokenFile is a file whose token may be replaced while a client runs.
type tokenFile struct {
	path string

	mu   sync.Mutex
	last string
}

// read returns the file's first token. While the file is missing or invalid, as
// it is during a rewrite, it returns the previous one.
func (f *tokenFile) read() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if tokens, err := auth.ReadTokenFile(f.path); err == nil {
		f.last = tokens[0]
	}
	return f.last
}

// WithTokenFile returns the same relay, but each request and handshake reads its
// token from a file. An empty path changes nothing.
func (r *Relay) WithTokenFile(path string) *Relay {
	relay := *r
	if path != "" {
		relay.tokenFile = &tokenFile{path: path, last: r.Token}
	}
	return &relay
}
