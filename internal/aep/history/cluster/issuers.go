package cluster

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"time"
)

const (
	issuerTagBytes = 6
	// maxIssuers keeps a heartbeat small. A new node does not wait for the keys of further ones.
	maxIssuers = 256
)

// issuerSet is the issuers that a heartbeat names, each by the first bytes of its SHA-256 (R4739).
type issuerSet []byte

func newIssuerSet(issuers []string) (set issuerSet) {
	for _, issuer := range issuers[:min(len(issuers), maxIssuers)] {
		set = append(set, tagOf(issuer)...)
	}
	return set
}

func tagOf(issuer string) []byte {
	sum := sha256.Sum256([]byte(issuer))
	return sum[:issuerTagBytes]
}

func (s issuerSet) has(tag []byte) bool {
	for each := range slices.Chunk(s, issuerTagBytes) {
		if bytes.Equal(each, tag) {
			return true
		}
	}
	return false
}

// inheritKeys lets a node keep its keys for a while after it has been silent for that long. Its
// first heartbeats after an outage of NATS name none, because it is not ready until they come back.
func (p *presence) inheritKeys(old *presence, while time.Duration) {
	p.keysUntil = old.keysUntil
	if p.LastBeat.Sub(old.LastBeat) >= while {
		p.keysUntil = p.heardAt + while
	}
	if len(p.Keys) == 0 && p.heardAt < p.keysUntil {
		p.Keys = old.Keys
	}
}

// OtherHasKeys reports whether another live node has an issuer's signing keys, and is ready.
func (n *Nodes) OtherHasKeys(issuer string) bool {
	tag := tagOf(issuer)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.known {
		if !p.Self && !p.Leaving && p.Keys.has(tag) {
			return true
		}
	}
	return false
}
