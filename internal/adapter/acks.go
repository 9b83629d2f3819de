package adapter

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/codec/exactjson"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

const maxAcks = 1024

// Ack is the published acknowledgement of a command.
type Ack struct {
	Session string
	Text    []byte

	unlogged *hooks.Draft // in place of the others, if the log could not take it
}

// Acks holds the latest acknowledgements, so that a retried command gets the same one
// (AEP-0004 section 3). It belongs to one goroutine.
type Acks struct{ kept []keptAck } // oldest first

type keptAck struct {
	command [sha256.Size]byte
	Ack
}

// Add keeps the acknowledgement of a command, whose text is borrowed until return.
func (c *Acks) Add(command []byte, a Ack) {
	if key, ok := commandKey(command); ok {
		c.kept = append(c.kept[max(len(c.kept)-maxAcks+1, 0):], keptAck{key, a})
	}
}

// Find returns the latest acknowledgement of a command with the same source and id.
func (c *Acks) Find(command []byte) (_ Ack, found bool) {
	key, ok := commandKey(command)
	for _, a := range slices.Backward(c.kept) {
		if ok && a.command == key {
			return a.Ack, true
		}
	}
	return Ack{}, false
}

func commandKey(text []byte) (key [sha256.Size]byte, ok bool) {
	var command struct {
		Source string `json:"source"`
		ID     string `json:"id"`
	}
	if exactjson.Unmarshal(text, &command) != nil {
		return key, false
	}
	return sha256.Sum256(fmt.Appendf(nil, "%q%q", command.Source, command.ID)), true
}
