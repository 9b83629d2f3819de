package aepwsclient

import (
	"context"

	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// maxWaiting is how many messages the inbox holds.
	maxWaiting = 4096
	// answerBytes is enough for an answer that repeats the longest identifiers.
	answerBytes = 2560
)

type message struct {
	text   []byte
	faulty string // why the message is unusable, or ""
}

// inbox holds messages that own their text.
type inbox struct {
	*client.Inbox[[]message]
	freeBytes int // of each message; they do not count against client.InboxBytes
}

// newInbox returns an inbox that also has room for so many answers. A publisher takes none
// while its write blocks, and the relay stops reading while its answers are not read. With
// less room than a window's answers need, each would wait for the other.
func newInbox(answers int) *inbox {
	b := &inbox{Inbox: client.NewInbox[[]message](maxWaiting + answers)}
	if answers > 0 {
		b.freeBytes = answerBytes
	}
	return b
}

func (b *inbox) put(ctx context.Context, m message) error {
	return b.Put(ctx, max(len(m.text)-b.freeBytes, 0), func(list *[]message) { *list = append(*list, m) })
}
